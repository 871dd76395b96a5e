#include "storage/store/rocks_files.hpp"

#include <cerrno>
#include <cstdarg>
#include <system_error>
#include <utility>

#include <fcntl.h>
#include <unistd.h>

namespace canopy::store {
namespace {

using rocksdb::FSWritableFile;
using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;
using rocksdb::Slice;

// A lack of space is one as any other here: for that one RocksDB has a watch of its
// own, which does not end where no compaction has told it the directory yet.
IOStatus retryable_unless(bool done, const char* operation, const std::string& name) {
  if (done) return IOStatus::OK();
  const std::string cause = std::generic_category().message(errno);
  IOStatus status = IOStatus::IOError(operation + name, cause);
  status.SetRetryable(true);
  return status;
}

// Replaces RocksDB's own writable file, whose constructor probes sync_file_range() and, in a
// build with assertions, aborts the process if that call fails.
class RetryingFile final : public FSWritableFile {
 public:
  using FSWritableFile::Append;

  RetryingFile(int descriptor, std::string name)
      : descriptor_(descriptor), name_(std::move(name)) {}
  ~RetryingFile() override {
    if (descriptor_ >= 0) ::close(descriptor_);
  }

  IOStatus Append(const Slice& data, const IOOptions&, IODebugContext*) override {
    for (Slice rest = data; !rest.empty();) {
      const ssize_t written = ::write(descriptor_, rest.data(), rest.size());
      if (written < 0 && errno == EINTR) continue;
      if (written <= 0) return retryable_unless(false, "cannot write ", name_);
      rest.remove_prefix(static_cast<std::size_t>(written));
    }
    size_ += data.size();
    return IOStatus::OK();
  }
  IOStatus Flush(const IOOptions&, IODebugContext*) override { return IOStatus::OK(); }
  IOStatus Sync(const IOOptions&, IODebugContext*) override {
    return retryable_unless(::fdatasync(descriptor_) == 0, "cannot sync ", name_);
  }
  // Only starts writeback early. Sync() reports any write that fails.
  IOStatus RangeSync(std::uint64_t offset, std::uint64_t size, const IOOptions&,
                     IODebugContext*) override {
    ::sync_file_range(descriptor_, static_cast<off_t>(offset), static_cast<off_t>(size),
                      SYNC_FILE_RANGE_WRITE);
    return IOStatus::OK();
  }
  IOStatus Close(const IOOptions&, IODebugContext*) override {
    return retryable_unless(::close(std::exchange(descriptor_, -1)) == 0, "cannot close ", name_);
  }
  std::uint64_t GetFileSize(const IOOptions&, IODebugContext*) override { return size_; }

 private:
  int descriptor_;
  const std::string name_;
  std::uint64_t size_ = 0;
};

class RetryingFiles final : public rocksdb::FileSystemWrapper {
 public:
  using FileSystemWrapper::FileSystemWrapper;

  static const char* kClassName() { return "canopy.RetryingFiles"; }
  const char* Name() const override { return kClassName(); }

  IOStatus NewWritableFile(const std::string& name, const rocksdb::FileOptions&,
                           std::unique_ptr<FSWritableFile>* file, IODebugContext*) override {
    const int descriptor = ::open(name.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (descriptor >= 0) *file = std::make_unique<RetryingFile>(descriptor, name);
    return retryable_unless(descriptor >= 0, "cannot create ", name);
  }
};

class NoLog final : public rocksdb::Logger {
 public:
  using Logger::Logv;
  void Logv(const char*, va_list) override {}
};

}  // namespace

std::shared_ptr<rocksdb::FileSystem> retrying_files() {
  return std::make_shared<RetryingFiles>(rocksdb::FileSystem::Default());
}

std::shared_ptr<rocksdb::Logger> no_log() { return std::make_shared<NoLog>(); }

}  // namespace canopy::store
