/* rocks_cipher.cc - see rocks_cipher.h. It is C++ because RocksDB's C API has no file systems.
 * Gannet uses neither direct I/O nor mmap, and RocksDB only appends to its files. */
#include <rocksdb/env.h>
#include <rocksdb/file_system.h>
#include <rocksdb/options.h>

#include <cstring>
#include <memory>
#include <string>

#include "store/kv/rocks_files.h"

extern "C" {
#include "store/kv/rocks_cipher.h"
}

namespace {

using namespace rocksdb;

/* Decrypts the result of a read into the caller's buffer. */
void decrypt(const cipher_stream &stream, uint64_t offset, Slice *result, char *scratch)
{
    cipher_stream_apply(&stream, offset, result->data(), scratch, result->size());
    *result = Slice(scratch, result->size());
}

/* The readers derive from the interfaces, not from RocksDB's wrappers: a call that they do not
 * override must end in Read, and never reach the file. */
struct SequentialReader : FSSequentialFile {
    std::unique_ptr<FSSequentialFile> file;
    cipher_stream stream;
    uint64_t offset = 0;

    IOStatus Read(size_t n, const IOOptions &o, Slice *result, char *scratch,
                  IODebugContext *debug) override
    {
        IOStatus status = file->Read(n, o, result, scratch, debug);
        if (!status.ok()) return status;
        decrypt(stream, offset, result, scratch);
        offset += result->size();
        return status;
    }

    IOStatus Skip(uint64_t n) override
    {
        offset += n;
        return file->Skip(n);
    }
};

struct RandomReader : FSRandomAccessFile {
    std::unique_ptr<FSRandomAccessFile> file;
    cipher_stream stream;

    IOStatus Read(uint64_t offset, size_t n, const IOOptions &o, Slice *result, char *scratch,
                  IODebugContext *debug) const override
    {
        IOStatus status = file->Read(CIPHER_HEAD_BYTES + offset, n, o, result, scratch, debug);
        if (status.ok()) decrypt(stream, offset, result, scratch);
        return status;
    }

    IOStatus Prefetch(uint64_t offset, size_t n, const IOOptions &o, IODebugContext *debug) override
    {
        return file->Prefetch(CIPHER_HEAD_BYTES + offset, n, o, debug);
    }
};

struct Writer : FSWritableFileOwnerWrapper {
    using FSWritableFileOwnerWrapper::FSWritableFileOwnerWrapper;
    cipher_stream stream;
    uint64_t offset = 0;
    std::string buffer;

    IOStatus Append(const Slice &data, const IOOptions &o, IODebugContext *debug) override
    {
        if (buffer.size() < data.size()) buffer.resize(data.size());
        cipher_stream_apply(&stream, offset, data.data(), buffer.data(), data.size());
        offset += data.size(); /* Also after a failure: no part of the key stream is used twice. */
        return target()->Append(Slice(buffer.data(), data.size()), o, debug);
    }

    IOStatus Append(const Slice &data, const IOOptions &o, const DataVerificationInfo &,
                    IODebugContext *debug) override
    {
        return Append(data, o, debug);
    }

    IOStatus PositionedAppend(const Slice &, uint64_t, const IOOptions &, IODebugContext *) override
    {
        return IOStatus::NotSupported("writing at an offset of an encrypted file");
    }

    IOStatus PositionedAppend(const Slice &data, uint64_t at, const IOOptions &o,
                              const DataVerificationInfo &, IODebugContext *debug) override
    {
        return PositionedAppend(data, at, o, debug);
    }

    IOStatus Truncate(uint64_t, const IOOptions &, IODebugContext *) override
    {
        return IOStatus::NotSupported("truncating an encrypted file");
    }

    uint64_t GetFileSize(const IOOptions &, IODebugContext *) override
    {
        return offset;
    }
};

struct CipherFileSystem : FileSystemWrapper {
    const cipher_keys *keys;

    explicit CipherFileSystem(const cipher_keys *k) : FileSystemWrapper(rocks_files()), keys(k)
    {
    }

    const char *Name() const override
    {
        return "GannetCipher";
    }

    IOStatus read_head(const std::string &path, const FSRandomAccessFile &file, cipher_stream *out)
    {
        char scratch[CIPHER_HEAD_BYTES];
        Slice head;
        IOStatus status = file.Read(0, sizeof scratch, IOOptions(), &head, scratch, nullptr);
        if (!status.ok()) return status;
        const auto *bytes = reinterpret_cast<const uint8_t *>(head.data());
        if (cipher_stream_open(keys, bytes, head.size(), out) == 0) return status;
        return IOStatus::IOError(path, ROCKS_CIPHER_NO_KEY);
    }

    IOStatus read_head(const std::string &path, cipher_stream *out)
    {
        std::unique_ptr<FSRandomAccessFile> file;
        out->key_id = 0;
        if (!cipher_covers(path.c_str())) return IOStatus::OK();
        IOStatus status = target()->NewRandomAccessFile(path, FileOptions(), &file, nullptr);
        return status.ok() ? read_head(path, *file, out) : status;
    }

    IOStatus NewSequentialFile(const std::string &path, const FileOptions &o,
                               std::unique_ptr<FSSequentialFile> *out,
                               IODebugContext *debug) override
    {
        auto reader = std::make_unique<SequentialReader>();
        IOStatus status = target()->NewSequentialFile(path, o, out, debug);
        if (status.ok()) status = read_head(path, &reader->stream);
        if (!status.ok() || reader->stream.key_id == 0) return status;
        reader->file = std::move(*out);
        status = reader->file->Skip(CIPHER_HEAD_BYTES);
        *out = std::move(reader);
        return status;
    }

    IOStatus NewRandomAccessFile(const std::string &path, const FileOptions &o,
                                 std::unique_ptr<FSRandomAccessFile> *out,
                                 IODebugContext *debug) override
    {
        auto reader = std::make_unique<RandomReader>();
        IOStatus status = target()->NewRandomAccessFile(path, o, out, debug);
        if (status.ok()) status = read_head(path, **out, &reader->stream);
        if (!status.ok() || reader->stream.key_id == 0) return status;
        reader->file = std::move(*out);
        *out = std::move(reader);
        return status;
    }

    IOStatus NewWritableFile(const std::string &path, const FileOptions &o,
                             std::unique_ptr<FSWritableFile> *out, IODebugContext *debug) override
    {
        IOStatus status = target()->NewWritableFile(path, o, out, debug);
        if (!status.ok() || keys->current == 0 || !cipher_covers(path.c_str())) return status;
        uint8_t head[CIPHER_HEAD_BYTES];
        auto writer = std::make_unique<Writer>(std::move(*out));
        cipher_stream_new(keys, head, &writer->stream);
        status = writer->FSWritableFileWrapper::Append(
            Slice(reinterpret_cast<char *>(head), sizeof head), IOOptions(), debug);
        *out = std::move(writer);
        return status;
    }

    IOStatus ReopenWritableFile(const std::string &path, const FileOptions &o,
                                std::unique_ptr<FSWritableFile> *out,
                                IODebugContext *debug) override
    {
        if (cipher_covers(path.c_str())) return IOStatus::NotSupported("reopening", path);
        return target()->ReopenWritableFile(path, o, out, debug);
    }

    IOStatus GetFileSize(const std::string &path, const IOOptions &o, uint64_t *bytes,
                         IODebugContext *debug) override
    {
        cipher_stream stream;
        IOStatus status = read_head(path, &stream);
        if (status.ok()) status = target()->GetFileSize(path, o, bytes, debug);
        if (status.ok() && stream.key_id != 0) *bytes -= CIPHER_HEAD_BYTES;
        return status;
    }

    /* The interface's own version asks GetFileSize for each file. */
    IOStatus GetChildrenFileAttributes(const std::string &dir, const IOOptions &o,
                                       std::vector<FileAttributes> *out,
                                       IODebugContext *debug) override
    {
        return FileSystem::GetChildrenFileAttributes(dir, o, out, debug);
    }
};

struct NoLogger : Logger {
    using Logger::Logv;
    void Logv(const char *, va_list) override
    {
    }
};

} // namespace

struct rocks_cipher {
    std::unique_ptr<rocksdb::Env> env;
};

struct rocks_cipher *rocks_cipher_new(const struct cipher_keys *keys)
{
    return new rocks_cipher{NewCompositeEnv(std::make_shared<CipherFileSystem>(keys))};
}

void rocks_cipher_free(struct rocks_cipher *c)
{
    delete c;
}

void rocks_cipher_use(struct rocks_cipher *c, rocksdb_options_t *options)
{
    /* The C API's struct has the Options as its only member (db/c.cc). */
    auto *o = reinterpret_cast<Options *>(options);
    o->env = c->env.get();
    o->info_log = std::make_shared<NoLogger>();
    o->info_log->SetInfoLogLevel(HEADER_LEVEL);
}
