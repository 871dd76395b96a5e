#include "storage/postgres/rocks_file_system.hpp"

#include <algorithm>

namespace canopy::postgres {

namespace {

using rocksdb::FileOptions;
using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;
using rocksdb::Slice;

std::string base_name(const std::string& path) { return path.substr(path.rfind('/') + 1); }

IOStatus status_of(bool done, const std::string& name) {
  if (done) return IOStatus::OK();
  IOStatus status = IOStatus::IOError(
      name, "the partition has another owner, the database is full, or a chunk is missing");
  status.SetRetryable(true);
  return status;
}

class ChunkReader final : public rocksdb::FSRandomAccessFile {
 public:
  ChunkReader(const FileTable& files, FileTable::File file, std::string name)
      : files_(files), file_(std::move(file)), name_(std::move(name)) {}

  IOStatus Read(std::uint64_t offset, std::size_t size, const IOOptions&, Slice* result,
                char* scratch, IODebugContext*) const override {
    size = std::min<std::uint64_t>(size, file_.size - std::min(offset, file_.size));
    const bool done = files_.read(file_, offset, size, scratch);
    *result = Slice(scratch, done ? size : 0);
    return status_of(done, name_);
  }

 private:
  const FileTable& files_;
  const FileTable::File file_;
  const std::string name_;
};

class SequentialReader final : public rocksdb::FSSequentialFile {
 public:
  explicit SequentialReader(std::unique_ptr<rocksdb::FSRandomAccessFile> file)
      : file_(std::move(file)) {}

  IOStatus Read(std::size_t size, const IOOptions& options, Slice* result, char* scratch,
                IODebugContext* debug) override {
    IOStatus status = file_->Read(offset_, size, options, result, scratch, debug);
    offset_ += result->size();
    return status;
  }
  IOStatus Skip(std::uint64_t size) override {
    offset_ += size;
    return IOStatus::OK();
  }

 private:
  const std::unique_ptr<rocksdb::FSRandomAccessFile> file_;
  std::uint64_t offset_ = 0;
};

// Commits one chunk at a time, which keeps compactions from crowding out log commits.
class ChunkWriter final : public rocksdb::FSWritableFile {
 public:
  using FSWritableFile::Append;

  ChunkWriter(FileTable& files, std::string name) : files_(files), name_(std::move(name)) {}

  IOStatus Append(const Slice& data, const IOOptions&, IODebugContext*) override {
    // Growing in steps would leave as much again in each background thread's heap.
    constexpr std::size_t slack = FileTable::chunk_bytes_max / 8;
    if (buffer_.size() + data.size() > slack) buffer_.reserve(FileTable::chunk_bytes_max + slack);
    buffer_.append(data.data(), data.size());
    size_ += data.size();
    return write_while(FileTable::chunk_bytes_max);
  }
  IOStatus Flush(const IOOptions&, IODebugContext*) override { return IOStatus::OK(); }
  IOStatus Sync(const IOOptions&, IODebugContext*) override { return write_while(1); }
  IOStatus Close(const IOOptions&, IODebugContext*) override { return write_while(1); }
  std::uint64_t GetFileSize(const IOOptions&, IODebugContext*) override { return size_; }

 private:
  IOStatus write_while(std::size_t buffered) {
    for (; buffer_.size() >= buffered; buffer_.erase(0, FileTable::chunk_bytes_max))
      if (!files_.append(name_, std::string_view(buffer_).substr(0, FileTable::chunk_bytes_max)))
        return status_of(false, name_);
    return IOStatus::OK();
  }

  FileTable& files_;
  const std::string name_;
  std::string buffer_;
  std::uint64_t size_ = 0;
};

// Every change of a name is committed at once.
class SyncedDirectory final : public rocksdb::FSDirectory {
 public:
  IOStatus Fsync(const IOOptions&, IODebugContext*) override { return IOStatus::OK(); }
  IOStatus Close(const IOOptions&, IODebugContext*) override { return IOStatus::OK(); }
};

class ChunkFileSystem final : public rocksdb::FileSystem {
 public:
  using Path = const std::string&;

  explicit ChunkFileSystem(FileTable& files) : files_(files) {}
  const char* Name() const override { return "canopy.PostgreSQL"; }

  IOStatus NewRandomAccessFile(Path path, const FileOptions&,
                               std::unique_ptr<rocksdb::FSRandomAccessFile>* result,
                               IODebugContext*) override {
    const auto file = files_.find(base_name(path));
    if (!file) return IOStatus::PathNotFound(path);
    *result = std::make_unique<ChunkReader>(files_, *file, path);
    return IOStatus::OK();
  }
  IOStatus NewSequentialFile(Path path, const FileOptions& options,
                             std::unique_ptr<rocksdb::FSSequentialFile>* result,
                             IODebugContext* debug) override {
    std::unique_ptr<rocksdb::FSRandomAccessFile> file;
    IOStatus status = NewRandomAccessFile(path, options, &file, debug);
    if (status.ok()) *result = std::make_unique<SequentialReader>(std::move(file));
    return status;
  }
  IOStatus NewWritableFile(Path path, const FileOptions&,
                           std::unique_ptr<rocksdb::FSWritableFile>* result,
                           IODebugContext*) override {
    const bool created = files_.create(base_name(path));
    if (created) *result = std::make_unique<ChunkWriter>(files_, base_name(path));
    return status_of(created, path);
  }
  IOStatus FileExists(Path path, const IOOptions&, IODebugContext*) override {
    return files_.find(base_name(path)) ? IOStatus::OK() : IOStatus::NotFound();
  }
  IOStatus GetFileSize(Path path, const IOOptions&, std::uint64_t* size, IODebugContext*) override {
    const auto file = files_.find(base_name(path));
    *size = file ? file->size : 0;
    return file ? IOStatus::OK() : IOStatus::PathNotFound(path);
  }
  IOStatus GetChildren(Path, const IOOptions&, std::vector<std::string>* names,
                       IODebugContext*) override {
    *names = files_.names();
    return IOStatus::OK();
  }
  IOStatus DeleteFile(Path path, const IOOptions&, IODebugContext*) override {
    return status_of(files_.remove(base_name(path)), path);
  }
  IOStatus RenameFile(Path from, Path to, const IOOptions&, IODebugContext*) override {
    return status_of(files_.rename(base_name(from), base_name(to)), from);
  }
  IOStatus NewDirectory(Path, const IOOptions&, std::unique_ptr<rocksdb::FSDirectory>* result,
                        IODebugContext*) override {
    *result = std::make_unique<SyncedDirectory>();
    return IOStatus::OK();
  }
  IOStatus GetAbsolutePath(Path path, const IOOptions&, std::string* result,
                           IODebugContext*) override {
    *result = path;
    return IOStatus::OK();
  }
  // The ownership is the lock.
  IOStatus LockFile(Path, const IOOptions&, rocksdb::FileLock** lock, IODebugContext*) override {
    *lock = &lock_;
    return IOStatus::OK();
  }
  IOStatus UnlockFile(rocksdb::FileLock*, const IOOptions&, IODebugContext*) override {
    return IOStatus::OK();
  }
  IOStatus CreateDirIfMissing(Path, const IOOptions&, IODebugContext*) override {
    return IOStatus::OK();
  }

  IOStatus CreateDir(Path, const IOOptions&, IODebugContext*) override { return unsupported(); }
  IOStatus DeleteDir(Path, const IOOptions&, IODebugContext*) override { return unsupported(); }
  IOStatus IsDirectory(Path, const IOOptions&, bool*, IODebugContext*) override {
    return unsupported();
  }
  IOStatus GetTestDirectory(const IOOptions&, std::string*, IODebugContext*) override {
    return unsupported();
  }
  IOStatus GetFileModificationTime(Path, const IOOptions&, std::uint64_t*,
                                   IODebugContext*) override {
    return unsupported();
  }

 private:
  static IOStatus unsupported() { return IOStatus::NotSupported(); }

  FileTable& files_;
  rocksdb::FileLock lock_;
};

}  // namespace

std::shared_ptr<rocksdb::FileSystem> make_file_system(FileTable& files) {
  return std::make_shared<ChunkFileSystem>(files);
}

}  // namespace canopy::postgres
