#include "canopy/output/output_reader.hpp"

#include <algorithm>
#include <sys/ioctl.h>
#include <sys/stat.h>

#include <poll.h>
#include <unistd.h>

#include "canopy/output/output.hpp"

namespace canopy::tools {

// A pipe does not signal that it has become empty, so it is checked at growing intervals.
void await_output_read() {
  using Clock = std::chrono::steady_clock;
  constexpr long pause_ns_max = 20'000'000;
  struct stat output {};
  if (::fstat(STDOUT_FILENO, &output) != 0) return;
  const bool is_pipe = S_ISFIFO(output.st_mode);
  if (!is_pipe && !S_ISSOCK(output.st_mode)) return;
  Clock::time_point read_at = Clock::now();
  timespec pause{};
  for (int unread = 0;; pause.tv_nsec = std::min(2 * pause.tv_nsec + 10'000, pause_ns_max)) {
    const int before = unread;
    pollfd reader{STDOUT_FILENO, 0, 0};
    ::ppoll(&reader, 1, &pause, nullptr);
    ::ioctl(STDOUT_FILENO, is_pipe ? FIONREAD : TIOCOUTQ, &unread);
    // A reader that closes a socket discards what it has not read, which raises an error here.
    const bool has_discarded =
        !is_pipe && ::poll(&reader, 1, 0) > 0 && (reader.revents & POLLERR) != 0;
    if (unread == 0 && !has_discarded) return;
    if (reader.revents != 0) throw OutputClosed();
    if (unread != before) read_at = Clock::now();
    if (Clock::now() >= read_at + reader_patience)
      throw Failure("nobody has read the output for 30 s, so the last messages were not deleted");
  }
}

}  // namespace canopy::tools
