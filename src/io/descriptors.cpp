#include "io/descriptors.hpp"

#include <array>
#include <atomic>
#include <csignal>
#include <sys/stat.h>

#include <fcntl.h>
#include <openssl/crypto.h>
#include <pthread.h>

#include "base/mix.hpp"
#include "base/process.hpp"

namespace canopy::net {
namespace {

// By descriptor, up to Linux's default for the highest limit. Unused pages take no memory. An entry
// is never removed: once the application has reused the number, it names another file.
// Clang would initialise so many std::atomic objects at run time, which touches every page.
constinit std::array<std::uint64_t, std::size_t{1} << 20> private_files{};
std::atomic<int> private_files_end = 0;

// A new file can get both the descriptor and the inode of a deleted one, so the library's open
// files also carry this signal number. It has no effect without O_ASYNC.
constexpr int private_mark = SIGURG;

std::uint64_t identity_of(int fd) noexcept {
  struct stat status {};
  if (::fstat(fd, &status) != 0) return 0;
  const std::uint64_t marked = ::fcntl(fd, F_GETSIG) == private_mark ? 2 : 0;
  return (mix64(status.st_dev) ^ status.st_ino) << 2 | marked | 1;
}

// The numbers stay in use, because an inherited object may still close them.
void enter_child() noexcept {
  const int error = errno;
  ++fork_count;
  const int placeholder = private_files_end == 0 ? -1 : ::open("/", O_PATH | O_CLOEXEC);
  for (int fd = private_files_end.exchange(0); fd-- > 0;) {
    const std::atomic_ref entry(private_files.at(fd));
    if (entry == 0 || entry.exchange(0) != identity_of(fd)) continue;
    placeholder >= 0 ? ::dup3(placeholder, fd, O_CLOEXEC) : ::close(fd);
  }
  if (placeholder >= 0) ::close(placeholder);
  errno = error;
}

// A node may be running, or be destroyed, after OpenSSL's handler for exit() would have run.
[[maybe_unused]] const bool process_is_prepared =
    ::pthread_atfork(nullptr, nullptr, enter_child) == 0 &&
    OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr) == 1;

}  // namespace

int keep_from_children(int fd) noexcept {
  if (fd < 0 || std::cmp_greater_equal(fd, private_files.size())) return fd;
  ::fcntl(fd, F_SETSIG, private_mark);
  std::atomic_ref(private_files.at(fd)).store(identity_of(fd));
  for (int end = private_files_end;
       end <= fd && !private_files_end.compare_exchange_weak(end, fd + 1);) {
  }
  return fd;
}

}  // namespace canopy::net
