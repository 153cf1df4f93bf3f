/* rocks_reads.cc - see rocks_reads.h. It is C++ because RocksDB's C API takes no statistics. */
#include "store/kv/rocks_reads.h"

#include <rocksdb/options.h>
#include <rocksdb/statistics.h>
#include <rocksdb/version.h>

namespace {

using namespace rocksdb;

constexpr bool DROPS_ERRORS = ROCKSDB_MAJOR * 100 + ROCKSDB_MINOR < 807;

static_assert(!DROPS_ERRORS || ROCKSDB_MAJOR * 100 + ROCKSDB_MINOR < 710,
              "RocksDB 7.10 to 8.6 can lose rows in a compaction after a failed read");

thread_local uint64_t failed;

struct FailedReads : Statistics {
    FailedReads()
    {
        set_stats_level(kExceptHistogramOrTimers);
    }

    void recordTick(uint32_t ticker, uint64_t count) override
    {
        if (ticker == BLOCK_CACHE_MISS || ticker == NO_FILE_ERRORS) failed += count;
        if (ticker == BLOCK_CACHE_ADD) failed -= count;
    }

    uint64_t getTickerCount(uint32_t) const override
    {
        return 0;
    }

    uint64_t getAndResetTickerCount(uint32_t) override
    {
        return 0;
    }

    void setTickerCount(uint32_t, uint64_t) override
    {
    }

    void histogramData(uint32_t, HistogramData *const) const override
    {
    }

    void recordInHistogram(uint32_t, uint64_t) override
    {
    }

    bool HistEnabledForType(uint32_t) const override
    {
        return false;
    }
};

} // namespace

void rocks_reads_count(rocksdb_options_t *options)
{
    /* The C API's struct has the Options as its only member (db/c.cc). */
    if (DROPS_ERRORS)
        reinterpret_cast<Options *>(options)->statistics = std::make_shared<FailedReads>();
}

uint64_t rocks_reads_failed(void)
{
    return failed;
}
