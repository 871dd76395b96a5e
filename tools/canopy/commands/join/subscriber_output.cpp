#include "canopy/commands/join/subscriber_output.hpp"

#include <algorithm>
#include <cerrno>
#include <climits>
#include <cstring>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include <boost/asio/post.hpp>
#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#include "canopy/output/output.hpp"
#include "canopy/process/stop_signals.hpp"

namespace canopy::tools {
namespace {

constexpr std::size_t output_buffer_max = std::size_t{256} << 10;
constexpr std::chrono::milliseconds report_interval{50};

// std::string_view::rfind calls memcmp at every position.
std::size_t rfind(std::string_view text, std::string_view wanted) {
  if (wanted.size() != 1) return text.rfind(wanted);
  const auto* found = static_cast<const char*>(::memrchr(text.data(), wanted[0], text.size()));
  return found ? static_cast<std::size_t>(found - text.data()) : std::string_view::npos;
}

}  // namespace

SubscriberOutput::SubscriberOutput(Client& client, std::string delimiter)
    : client_(client),
      delimiter_(std::move(delimiter)),
      pipe_(client.io()),
      timer_(client.io()),
      seekable_(::lseek(STDOUT_FILENO, 0, SEEK_CUR) >= 0) {
  struct stat status {};
  if (::fstat(STDOUT_FILENO, &status) != 0) return;
  if (S_ISSOCK(status.st_mode)) socket_.emplace(client.io(), STDOUT_FILENO, EPOLLOUT);
  if (!S_ISFIFO(status.st_mode)) return;
  // Opening it again keeps O_NONBLOCK away from the other processes that share the pipe.
  const int reopened = ::open("/proc/self/fd/1", O_WRONLY | O_NONBLOCK | O_CLOEXEC);
  if (reopened >= 0) pipe_.assign(reopened);
}

void SubscriberOutput::watch_closely(std::function<void()> on_read) {
  on_read_ = std::move(on_read);
  watched_until_ = appended();
}

void SubscriberOutput::commit(std::uint64_t flow_bytes) {
  if (unread_.empty()) read_at_ = Clock::now();
  const std::uint64_t end = written_ + buffer_.size();
  if (unread_.empty() || unread_.back().end != end) unread_.push_back({end, {}});
  unread_.back().flow_bytes += flow_bytes;
  full_ |= buffer_.size() >= output_buffer_max;
  if (!std::exchange(writing_, true)) boost::asio::post(client_.io(), [this] { write(); });
}

void SubscriberOutput::truncate(std::uint64_t end) {
  if (end < appended()) buffer_.resize(end - written_);
  for (auto last = unread_.rbegin(); last != unread_.rend() && last->end > end; ++last)
    last->end = end;
}

void SubscriberOutput::write_once() {
  const std::size_t size = buffer_.empty() ? 0 : write_piece(buffer_);
  buffer_.erase(0, size);
  written_ += size;
}

bool SubscriberOutput::drain() {
  while (!buffer_.empty() && !stop_overdue()) {
    const std::uint64_t before = written_;
    write_once();
    pollfd output{STDOUT_FILENO, POLLOUT, 0};
    if (written_ == before) ::poll(&output, 1, -1);  // an overdue stop interrupts it
  }
  return buffer_.empty();
}

void SubscriberOutput::write() {
  // Blocking writes must leave time for the reports.
  const Clock::time_point yield_at = Clock::now() + report_interval;
  std::string_view rest = buffer_;
  std::size_t size = 0;
  do {
    size = rest.empty() ? 0 : write_piece(rest);
    rest.remove_prefix(size);
    written_ += size;
  } while (size != 0 && !rest.empty() && Clock::now() < yield_at);
  buffer_.erase(0, buffer_.size() - rest.size());

  if (buffer_.empty()) {
    writing_ = full_ = false;
  } else if (size == 0 && socket_) {
    socket_->wait([this] { write(); });
  } else if (size == 0) {
    pipe_.async_wait(boost::asio::posix::stream_descriptor::wait_write,
                     [this](boost::system::error_code error) {
                       if (!error) write();
                     });
  } else {
    boost::asio::post(client_.io(), [this] { write(); });
  }
  if (!timer_set_ || on_read_) report();
}

// Returns 0 if the pipe is full. Pieces of whole lines up to PIPE_BUF are written atomically, so
// that several subscribers can share a pipe.
std::size_t SubscriberOutput::write_piece(std::string_view text) {
  if (!seekable_ && text.size() > PIPE_BUF) {
    text = text.substr(0, wire::batch_bytes_max);
    std::size_t end = rfind(text.substr(0, PIPE_BUF), delimiter_);
    if (end == std::string_view::npos) end = text.find(delimiter_);
    if (end != std::string_view::npos) text = text.substr(0, end + delimiter_.size());
  }
  if (pipe_.is_open() || socket_) {
    const ssize_t written = socket_ ? ::send(STDOUT_FILENO, text.data(), text.size(), MSG_DONTWAIT)
                                    : ::write(pipe_.native_handle(), text.data(), text.size());
    if (written >= 0) return static_cast<std::size_t>(written);
    if (errno == EAGAIN) return 0;
    write_failed_ = true;
  }
  print(text);
  return text.size();
}

// An upper bound: a socket counts its bookkeeping too, and other writers may share the output.
std::uint64_t SubscriberOutput::unread_bytes() {
  int bytes = 0;
  if (pipe_.is_open()) ::ioctl(pipe_.native_handle(), FIONREAD, &bytes);
  if (socket_) {
    ::ioctl(STDOUT_FILENO, TIOCOUTQ, &bytes);
    // A reader that closes its socket discards what it has not read, which raises an error here.
    pollfd output{STDOUT_FILENO, 0, 0};
    if (write_failed_ || ::poll(&output, 1, 0) < 0 || (output.revents & POLLERR) != 0)
      return written_;
  }
  return static_cast<std::uint64_t>(bytes);
}

void SubscriberOutput::count_read() {
  const std::uint64_t read = written_ - std::min(written_ - read_, unread_bytes());
  if (read_ < read) read_at_ = Clock::now();
  // Empty payloads without a delimiter make a stretch of no bytes.
  while (!unread_.empty() && (read_ < read || unread_.front().end == read_)) {
    Stretch& oldest = unread_.front();
    const std::uint64_t end = std::min(read, oldest.end);
    const std::uint64_t share = end == oldest.end
                                    ? oldest.flow_bytes
                                    : oldest.flow_bytes * (end - read_) / (oldest.end - read_);
    oldest.flow_bytes -= share;
    unreported_ += share;
    read_ = end;
    if (end < oldest.end) break;
    unread_.pop_front();
  }
}

// A pipe does not signal that part of it was read, so it is polled while it holds something.
void SubscriberOutput::report() {
  count_read();
  if (on_read_) on_read_();
  if (read_ >= watched_until_) on_read_ = nullptr;
  const bool progressed = unreported_ != 0;
  if (progressed && client_.library().report_processed(unreported_)) unreported_ = 0;
  timer_set_ = progressed || !unread_.empty();
  if (!timer_set_) return;
  const auto soon = std::clamp<Clock::duration>((Clock::now() - read_at_) / 4,
                                                std::chrono::milliseconds(1), report_interval);
  timer_.expires_after(on_read_ ? soon : report_interval);
  timer_.async_wait([this](boost::system::error_code error) {
    if (!error) report();
  });
}

}  // namespace canopy::tools
