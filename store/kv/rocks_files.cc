/* rocks_files.cc - see rocks_files.h. It is C++ because RocksDB's C API has no file systems.
 *
 * RocksDB stops for good after one write that finds no space, and another program may fill the
 * disk at any time. Its own file class forgets how much of a failed write was done, so a wrapper
 * could not continue it. Files are therefore written here. */
#include "store/kv/rocks_files.h"

#include <fcntl.h>
#include <rocksdb/env.h>
#include <rocksdb/options.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <string>
#include <utility>

extern "C" {
#include "store/kv/rocks_room.h"
}

namespace {

using namespace rocksdb;

/* A compaction frees space only when it ends. A small one may use the reserve; a large one waits
 * for free space, so that the reserve is left for the flush that completes a purge. */
constexpr uint64_t COMPACTION_RESERVE_BYTES = 1 << 20;

bool is_full(int number)
{
    return number == ENOSPC || number == EDQUOT;
}

bool reports(const IOStatus &status, int number)
{
    return !status.ok() && status.ToString().find(strerror(number)) != std::string::npos;
}

/* Repeats a call that changes a directory until the disk has space for it. */
template <typename Call> IOStatus with_space(Call call)
{
    for (unsigned waits = 0;;) {
        IOStatus status = call();
        if (!reports(status, ENOSPC) && !reports(status, EDQUOT)) return status;
        rocks_room_wait(0, true, &waits);
    }
}

IOStatus failure(const char *what, const std::string &path)
{
    const char *reason = strerror(errno);
    return IOStatus::IOError(std::string("While ") + what + " " + path, reason);
}

struct WaitingFile : FSWritableFile {
    int fd;
    std::string path;
    uint64_t bytes = 0;

    WaitingFile(int file, std::string name) : fd(file), path(std::move(name))
    {
    }

    ~WaitingFile() override
    {
        if (fd >= 0) close(fd);
    }

    using FSWritableFile::Append;
    IOStatus Append(const Slice &data, const IOOptions &, IODebugContext *) override
    {
        unsigned waits = 0;
        for (Slice rest = data; !rest.empty();) {
            ssize_t done = write(fd, rest.data(), rest.size());
            if (done >= 0) {
                rest.remove_prefix(static_cast<size_t>(done));
                bytes += static_cast<size_t>(done);
            } else if (is_full(errno)) {
                bool large = GetIOPriority() == Env::IO_LOW && bytes >= COMPACTION_RESERVE_BYTES;
                rocks_room_wait(rest.size(), !large, &waits);
            } else if (errno != EINTR) {
                return failure("appending to", path);
            }
        }
        return IOStatus::OK();
    }

    IOStatus Flush(const IOOptions &, IODebugContext *) override
    {
        return IOStatus::OK();
    }

    /* A failed sync is not repeated: the kernel may have dropped the pages. */
    IOStatus Sync(const IOOptions &, IODebugContext *) override
    {
        return fdatasync(fd) == 0 ? IOStatus::OK() : failure("syncing", path);
    }

    /* Waits for the earlier steps, then starts this one (write_in_steps in kv_rocks.c). */
    IOStatus RangeSync(uint64_t at, uint64_t count, const IOOptions &, IODebugContext *) override
    {
        unsigned flags = SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE;
        if (sync_file_range(fd, 0, static_cast<off_t>(at + count), flags) == 0)
            return IOStatus::OK();
        bool unsupported = errno == ENOSYS || errno == EINVAL || errno == EOPNOTSUPP;
        return unsupported ? IOStatus::OK() : failure("writing back", path);
    }

    IOStatus Close(const IOOptions &, IODebugContext *) override
    {
        return close(std::exchange(fd, -1)) == 0 ? IOStatus::OK() : failure("closing", path);
    }

    uint64_t GetFileSize(const IOOptions &, IODebugContext *) override
    {
        return bytes;
    }
};

/* RocksDB takes a short read for the end of a table, and its read-ahead can then abort the process.
 * A table never shrinks by itself, so one that does is corrupt. */
struct FixedSizeFile : FSRandomAccessFileOwnerWrapper {
    std::string path;
    uint64_t bytes;

    FixedSizeFile(std::unique_ptr<FSRandomAccessFile> file, std::string name, uint64_t size)
        : FSRandomAccessFileOwnerWrapper(std::move(file)), path(std::move(name)), bytes(size)
    {
    }

    IOStatus Read(uint64_t at, size_t count, const IOOptions &o, Slice *out, char *scratch,
                  IODebugContext *debug) const override
    {
        IOStatus status = target()->Read(at, count, o, out, scratch, debug);
        if (!status.ok() || out->size() == count || at + out->size() >= bytes) return status;
        return IOStatus::Corruption("the file has lost its end", path);
    }
};

/* SMB and some FUSE file systems cannot sync a directory; their renames need no sync. */
struct TolerantDirectory : FSDirectoryWrapper {
    using FSDirectoryWrapper::FSDirectoryWrapper;

    static IOStatus unless_unsupported(const IOStatus &status)
    {
        return reports(status, EINVAL) || reports(status, EOPNOTSUPP) ? IOStatus::OK() : status;
    }

    IOStatus Fsync(const IOOptions &o, IODebugContext *debug) override
    {
        return unless_unsupported(FSDirectoryWrapper::Fsync(o, debug));
    }

    IOStatus FsyncWithDirOptions(const IOOptions &o, IODebugContext *debug,
                                 const DirFsyncOptions &why) override
    {
        return unless_unsupported(FSDirectoryWrapper::FsyncWithDirOptions(o, debug, why));
    }
};

struct WaitingFileSystem : FileSystemWrapper {
    WaitingFileSystem() : FileSystemWrapper(FileSystem::Default())
    {
    }

    const char *Name() const override
    {
        return "GannetFiles";
    }

    IOStatus NewWritableFile(const std::string &path, const FileOptions &,
                             std::unique_ptr<FSWritableFile> *out, IODebugContext *) override
    {
        return with_space([&] {
            int fd = -1;
            do {
                fd = open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);
            } while (fd < 0 && errno == EINTR);
            if (fd < 0) return failure("creating", path);
            *out = std::make_unique<WaitingFile>(fd, path);
            return IOStatus::OK();
        });
    }

    IOStatus NewRandomAccessFile(const std::string &path, const FileOptions &o,
                                 std::unique_ptr<FSRandomAccessFile> *out,
                                 IODebugContext *debug) override
    {
        uint64_t bytes = 0;
        IOStatus status = target()->NewRandomAccessFile(path, o, out, debug);
        if (status.ok()) status = target()->GetFileSize(path, o.io_options, &bytes, debug);
        if (status.ok()) *out = std::make_unique<FixedSizeFile>(std::move(*out), path, bytes);
        return status;
    }

    IOStatus NewDirectory(const std::string &path, const IOOptions &o,
                          std::unique_ptr<FSDirectory> *out, IODebugContext *debug) override
    {
        IOStatus status = target()->NewDirectory(path, o, out, debug);
        if (status.ok()) *out = std::make_unique<TolerantDirectory>(std::move(*out));
        return status;
    }

    /* The interface's own version writes through NewWritableFile. RocksDB aborts at the second line
     * of a LOG file whose first could not be written. */
    IOStatus NewLogger(const std::string &path, const IOOptions &o, std::shared_ptr<Logger> *out,
                       IODebugContext *debug) override
    {
        return FileSystem::NewLogger(path, o, out, debug);
    }

    IOStatus LockFile(const std::string &path, const IOOptions &o, FileLock **out,
                      IODebugContext *debug) override
    {
        return with_space([&] { return target()->LockFile(path, o, out, debug); });
    }

    IOStatus RenameFile(const std::string &from, const std::string &to, const IOOptions &o,
                        IODebugContext *debug) override
    {
        return with_space([&] { return target()->RenameFile(from, to, o, debug); });
    }
};

/* It is never freed, because RocksDB's threads may outlive the static destructors. */
Env *shared_env()
{
    static Env *env = NewCompositeEnv(std::make_shared<WaitingFileSystem>()).release();
    return env;
}

} // namespace

std::shared_ptr<rocksdb::FileSystem> rocks_files()
{
    return shared_env()->GetFileSystem();
}

void rocks_files_use(rocksdb_options_t *options)
{
    /* The C API's struct has the Options as its only member (db/c.cc). */
    reinterpret_cast<Options *>(options)->env = shared_env();
}
