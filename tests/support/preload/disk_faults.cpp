// Preloaded into a receiver, this injects the faults that its environment names:
//
//   KILL_AT=N         kills the process before its Nth change to the disk
//   KILL_AT_RENAME=N  the same before its Nth renameat2()
//   DIRECTORY_SYNC=1  fsync() of a directory fails with EINVAL
//   CLOSE_FAILS=NAME  close() of a partial file of that name fails with EIO
//   SWAP_FAILS=NAME   the first exchange with an entry of that name fails with EIO
//   TRACE=FILE        appends "sync PATH" and "rename NAME" lines
#include <array>
#include <atomic>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <string>
#include <sys/stat.h>
#include <sys/syscall.h>

#include <dlfcn.h>
#include <unistd.h>

namespace {

std::string setting(const char* name) {
  const char* value = std::getenv(name);
  return value != nullptr ? value : "";
}

std::string path_of(int fd) {
  std::array<char, 4096> path{};
  const auto size = ::readlink(("/proc/self/fd/" + std::to_string(fd)).c_str(), path.data(), 4095);
  return size > 0 ? path.data() : "";
}

template <class... Arguments>
int change(long call, Arguments... arguments) {
  static std::atomic<long> left = std::strtol(setting("KILL_AT").c_str(), nullptr, 10);
  if (--left == 0) ::kill(::getpid(), SIGKILL);
  return static_cast<int>(::syscall(call, arguments...));
}

void trace(const std::string& line) {
  if (!setting("TRACE").empty()) std::ofstream(setting("TRACE"), std::ios::app) << line + '\n';
}

}  // namespace

// NOLINTBEGIN(readability-inconsistent-declaration-parameter-name)
extern "C" {

int fsync(int fd) {
  struct stat status {};
  trace("sync " + path_of(fd));
  if (setting("DIRECTORY_SYNC").empty() || ::fstat(fd, &status) != 0 || !S_ISDIR(status.st_mode))
    return change(SYS_fsync, fd);
  errno = EINVAL;
  return -1;
}

int close(int fd) {
  const std::string name = setting("CLOSE_FAILS");
  const bool fails = !name.empty() && path_of(fd).ends_with(".partial/" + name);
  // ThreadSanitizer must see the call, or it reports a race when the descriptor is reused.
  static const auto next_close = reinterpret_cast<int (*)(int)>(::dlsym(RTLD_NEXT, "close"));
  const int result = next_close(fd);
  if (fails) errno = EIO;
  return fails ? -1 : result;
}

int renameat2(int from, const char* name, int to, const char* new_name, unsigned flags) noexcept {
  static std::atomic<long> left = std::strtol(setting("KILL_AT_RENAME").c_str(), nullptr, 10);
  if (--left == 0) ::kill(::getpid(), SIGKILL);
  static std::atomic<bool> has_failed = false;
  if (flags == RENAME_EXCHANGE && setting("SWAP_FAILS") == new_name && !has_failed.exchange(true)) {
    errno = EIO;
    return -1;
  }
  trace(std::string("rename ") + new_name);
  return change(SYS_renameat2, from, name, to, new_name, flags);
}

int linkat(int from, const char* name, int to, const char* new_name, int flags) noexcept {
  return change(SYS_linkat, from, name, to, new_name, flags);
}

int unlinkat(int directory, const char* name, int flags) noexcept {
  return change(SYS_unlinkat, directory, name, flags);
}

ssize_t pwrite(int fd, const void* data, size_t size, off_t offset) {
  return change(SYS_pwrite64, fd, data, size, offset);
}
}
// NOLINTEND(readability-inconsistent-declaration-parameter-name)
