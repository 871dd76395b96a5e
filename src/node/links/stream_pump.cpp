#include "node/links/stream_pump.hpp"

#include <utility>

#include <boost/asio/error.hpp>
#include <boost/asio/post.hpp>

#include <canopy/error.hpp>

#include "io/clock.hpp"
#include "node/links/socket_io.hpp"
#include "overlay/wire/kinds.hpp"

namespace canopy::net {

namespace asio = boost::asio;
using boost::system::error_code;

void ReceivedFrames::add(wire::Frame frame) {
  const std::string_view header = std::exchange(frame.header, {});
  frames_.push_back({std::move(frame), headers_.size(), header.size()});
  headers_.append(header);
}

std::optional<wire::Frame> ReceivedFrames::next() {
  if (empty()) return std::nullopt;
  Entry& entry = frames_[next_++];
  entry.frame.header = std::string_view(headers_).substr(entry.header_begin, entry.header_size);
  return std::move(entry.frame);
}

void ReceivedFrames::clear() noexcept {
  frames_.clear();
  headers_.clear();
  next_ = 0;
  bytes = 0;
}

StreamPump::StreamPump(asio::io_context& loop, TlsSession* tls, wire::FrameParser& parser,
                       std::function<void()> wake)
    : executor_(loop.get_executor()),
      tls_(tls),
      parser_(parser),
      wake_(std::move(wake)),
      socket_(executor_),
      pause_timer_(executor_) {}

// A wait fails only when stop() cancels it. The next read or write reports a broken connection.
auto StreamPump::unless_stopped(Step step) {
  return [this, step, self = shared_from_this()](auto&&... /*error*/) {
    const std::lock_guard lock(step_mutex_);
    if (socket_.is_open()) (this->*step)();
  };
}

bool StreamPump::start(int descriptor) {
  error_code error;
  socket_.assign(descriptor, error);
  if (error) return false;
  asio::post(executor_, unless_stopped(&StreamPump::read_turn));
  return true;
}

StreamPump::Output StreamPump::stop(ReceivedFrames& input) {
  const std::lock_guard lock(step_mutex_);
  socket_.release();
  std::swap(input, input_);
  return std::move(output_);
}

// --- Reading ---

void StreamPump::take_input(ReceivedFrames& input) {
  input.clear();
  const std::lock_guard lock(mutex_);
  std::swap(input, input_);
  is_input_announced_ = false;
  if (std::exchange(reading_suspended_, false))
    asio::post(executor_, unless_stopped(&StreamPump::read_turn));
}

void StreamPump::read_turn() {
  const ReadResult read = read_socket(socket_.native_handle(), tls_, parser_);
  if (read.has_heard) read_at_ = mono_now();
  burst_.bytes += read.bytes;

  std::unique_lock lock(mutex_);
  input_.bytes += read.bytes;
  while (auto frame = parser_.next()) {
    if (wire::Kind{frame->kind} == wire::Kind::chunk) burst_.has_chunk = true;
    input_.add(std::move(*frame));
  }
  input_.end = parser_.error() ? make_error_code(errc::protocol) : read.end;
  const bool has_ended = input_.end.failed();
  const bool is_full = input_.bytes >= input_bytes_max;
  // The stream takes all input when it is woken, so it needs waking only once.
  const bool is_due = is_full || (!read.has_more && !input_.empty());
  const bool wakes = has_ended || (is_due && !is_input_announced_);
  if (wakes) is_input_announced_ = true;
  reading_suspended_ = is_full && !has_ended;
  lock.unlock();

  if (wakes) wake_();
  if (has_ended || is_full) return;
  if (read.has_more) return asio::post(executor_, unless_stopped(&StreamPump::read_turn));
  await_input();
}

// Only relayed streams pause. Any other sender may be waiting for an answer to what it has sent.
void StreamPump::await_input() {
  const Burst burst = std::exchange(burst_, {});
  if (burst.has_chunk) {
    const MonoTime now = mono_now();
    const MonoTime next =
        pause_.next_read(burst.bytes, receive_buffer_bytes(socket_.native_handle()), now);
    if (next > now) {
      pause_timer_.expires_after(next - now);
      return pause_timer_.async_wait(unless_stopped(&StreamPump::read_turn));
    }
  }
  socket_.async_wait(Descriptor::wait_read, unless_stopped(&StreamPump::read_turn));
}

// --- Writing ---

std::optional<StreamPump::Output> StreamPump::take_output() {
  const std::lock_guard lock(mutex_);
  if (writer_ == Writer::idle) return std::exchange(output_, {});
  writer_ = Writer::awaited;
  return std::nullopt;
}

void StreamPump::write(std::unique_ptr<WriteBatch> batch) {
  output_.batch = std::move(batch);
  begin_output(Writer::busy, &StreamPump::write_turn);
}

void StreamPump::await_room() { begin_output(Writer::awaited, &StreamPump::wait_for_room); }

void StreamPump::begin_output(Writer state, Step step) {
  {
    const std::lock_guard lock(mutex_);
    writer_ = state;
  }
  asio::post(executor_, unless_stopped(step));
}

void StreamPump::write_turn() {
  const WriteResult write = write_socket(socket_.native_handle(), tls_, *output_.batch);
  bytes_written_ += write.bytes;
  output_.writes += write.calls;
  output_.error = write.error;
  if (write.calls != 0) write_blocked_since_ = never;
  if (write.error || output_.batch->written()) {
    output_.batch->clear();
    return finish_output();
  }
  if (write_blocked_since() == never) write_blocked_since_ = mono_now();
  socket_.async_wait(Descriptor::wait_write, unless_stopped(&StreamPump::write_turn));
}

void StreamPump::wait_for_room() {
  socket_.async_wait(Descriptor::wait_write, unless_stopped(&StreamPump::finish_output));
}

void StreamPump::finish_output() {
  std::unique_lock lock(mutex_);
  const bool is_awaited = std::exchange(writer_, Writer::idle) == Writer::awaited;
  lock.unlock();
  if (is_awaited) wake_();
}

}  // namespace canopy::net
