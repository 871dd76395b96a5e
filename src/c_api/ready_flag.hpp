// A descriptor that is readable while a flag is set. Thread-safe.
#pragma once

#include <sys/eventfd.h>

#include <unistd.h>

#include "c_api/call.hpp"

namespace canopy::c_api {

class ReadyFlag {
 public:
  ReadyFlag() : fd_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {
    if (fd_ < 0)
      throw CallError(CANOPY_LIMIT, "this call needs a descriptor: raise the limit on open files");
  }
  ~ReadyFlag() { ::close(fd_); }
  ReadyFlag(const ReadyFlag&) = delete;
  ReadyFlag& operator=(const ReadyFlag&) = delete;

  int fd() const noexcept { return fd_; }
  void set() const noexcept { ::eventfd_write(fd_, 1); }
  void clear() const noexcept {
    eventfd_t count = 0;
    ::eventfd_read(fd_, &count);
  }

 private:
  const int fd_;
};

}  // namespace canopy::c_api
