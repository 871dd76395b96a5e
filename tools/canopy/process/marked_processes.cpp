#include "canopy/process/marked_processes.hpp"

#include <csignal>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <string_view>
#include <sys/syscall.h>
#include <system_error>

#include <unistd.h>

#include "base/number.hpp"

namespace canopy::tools {

namespace {

// Who was started while the others were looked at is found in the next one.
constexpr int rounds_max = 100;

bool has_entry(const std::filesystem::path& process, std::string_view entry) {
  std::ifstream file(process / "environ", std::ios::binary);
  const std::string text{std::istreambuf_iterator<char>(file), {}};
  for (std::size_t begin = 0; begin < text.size();) {
    const std::string_view found(text.c_str() + begin);
    if (found == entry) return true;
    begin += found.size() + 1;
  }
  return false;
}

// The descriptor holds on to the process: nobody else gets its number's signal.
bool signal_if_marked(const std::filesystem::path& process, pid_t pid, std::string_view entry,
                      int signal) {
  const int descriptor = static_cast<int>(::syscall(SYS_pidfd_open, pid, 0));
  if (descriptor < 0) return false;
  const bool sent = has_entry(process, entry) &&
                    ::syscall(SYS_pidfd_send_signal, descriptor, signal, nullptr, 0) == 0;
  ::close(descriptor);
  return sent;
}

bool signal_some(std::string_view entry, int signal, pid_t except_group) {
  bool some = false;
  std::error_code error;
  for (std::filesystem::directory_iterator next("/proc", error), end; !error && next != end;
       next.increment(error)) {
    const auto pid = read_decimal<pid_t>(next->path().filename().native());
    if (pid && *pid != ::getpid() && ::getpgid(*pid) != except_group)
      some |= signal_if_marked(next->path(), *pid, entry, signal);
  }
  return some;
}

}  // namespace

void kill_marked_processes(const std::string& entry) noexcept {
  for (int round = 0; round < rounds_max; ++round)
    if (!signal_marked_processes(entry, SIGKILL, -1)) return;
}

bool signal_marked_processes(const std::string& entry, int signal, pid_t except_group) noexcept {
  try {
    return signal_some(entry, signal, except_group);
  } catch (const std::exception&) {  // no memory
    return false;
  }
}

}  // namespace canopy::tools
