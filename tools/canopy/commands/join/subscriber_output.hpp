// The standard output of a subscriber. It writes what one turn of the event loop has produced, and
// reports to the daemon how much of that has been read.
//
// The reports let the daemon tell a slow reader from a stopped one.
// Bytes still in a pipe or socket count as unread. While the buffer is full, the caller should
// append no messages.
#pragma once

#include <chrono>
#include <deque>
#include <string>

#include <boost/asio/posix/stream_descriptor.hpp>
#include <boost/asio/steady_timer.hpp>

#include "canopy/daemon/client.hpp"
#include "canopy/input/descriptor_watch.hpp"

namespace canopy::tools {

class SubscriberOutput {
 public:
  // `delimiter` ends each line, and may be empty.
  SubscriberOutput(Client& client, std::string delimiter);

  bool full() const noexcept { return full_; }

  // Append whole lines to text(), then commit them with the wire::flow_bytes() that they stand for.
  std::string& text() noexcept { return buffer_; }
  void commit(std::uint64_t flow_bytes);
  // Until the reader has taken all output so far, `on_read` is soon called after each read.
  void watch_closely(std::function<void()> on_read);
  // Whether a write takes everything at once.
  bool is_file() const noexcept { return seekable_; }

  // Bytes of output so far, and how many of them the reader has taken.
  std::uint64_t appended() const noexcept { return written_ + buffer_.size(); }
  std::uint64_t written() const noexcept { return written_; }
  std::uint64_t consumed() const noexcept { return read_; }
  // Brings consumed() up to date.
  void count_read();
  // Drops the output from this offset on, which must not have been written.
  void truncate(std::uint64_t end);

  // Writes the rest, blocking, until a stop is overdue. Returns false if some is left. Throws like
  // print(), as the event loop may.
  bool drain();
  // Writes as much as the output takes at once.
  void write_once();

 private:
  using Clock = std::chrono::steady_clock;

  struct Stretch {
    std::uint64_t end = 0;  // in bytes of output
    std::uint64_t flow_bytes = 0;
  };

  void write();
  std::size_t write_piece(std::string_view text);
  std::uint64_t unread_bytes();
  void report();

  Client& client_;
  std::string delimiter_;
  std::function<void()> on_read_;
  boost::asio::posix::stream_descriptor pipe_;  // non-blocking; closed unless the output is a pipe
  std::optional<DescriptorWatch> socket_;       // set if the output is a socket
  boost::asio::steady_timer timer_;
  bool seekable_;
  std::string buffer_;
  std::deque<Stretch> unread_;
  std::uint64_t written_ = 0;
  std::uint64_t read_ = 0;
  std::uint64_t unreported_ = 0;  // flow bytes
  std::uint64_t watched_until_ = 0;
  Clock::time_point read_at_;
  bool writing_ = false;
  bool write_failed_ = false;
  bool full_ = false;
  bool timer_set_ = false;
};

}  // namespace canopy::tools
