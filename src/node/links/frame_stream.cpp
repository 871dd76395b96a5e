#include "node/links/frame_stream.hpp"

#include <sys/socket.h>
#include <utility>

#include <boost/asio/error.hpp>
#include <boost/asio/post.hpp>
#include <unistd.h>

#include "base/assert.hpp"
#include "io/clock.hpp"
#include "io/completion_scope.hpp"
#include "node/links/socket_io.hpp"
#include "node/links/tls/session.hpp"

namespace canopy::net {

namespace asio = boost::asio;
using boost::system::error_code;

namespace {

// The waits of an open stream are cancelled only when it moves to an I/O thread.
bool is_failure(const error_code& wait_error) {
  return wait_error && wait_error != asio::error::operation_aborted;
}

}  // namespace

std::unique_ptr<WriteBatch> StreamPool::take() {
  if (spares_.empty()) return std::make_unique<WriteBatch>();
  auto batch = std::move(spares_.back());
  spares_.pop_back();
  return batch;
}

void StreamPool::give_back(std::unique_ptr<WriteBatch> batch) {
  batch->clear();
  if (spares_.size() < spares_max) spares_.push_back(std::move(batch));
}

FrameStream::FrameStream(Socket socket, std::shared_ptr<StreamPool> pool,
                         std::size_t frame_bytes_max)
    : socket_(static_cast<asio::io_context&>(
          asio::query(socket.get_executor(), asio::execution::context))),
      pool_(std::move(pool)),
      parser_(frame_bytes_max) {
  error_code ignored;
  protocol_ = socket.local_endpoint(ignored).protocol();
  descriptor_ = socket.release(ignored);
  socket_.assign(protocol_, descriptor_, ignored);
  socket_.non_blocking(true, ignored);
}

FrameStream::~FrameStream() { close(); }

void FrameStream::close() {
  if (!open_) return;
  open_ = false;
  ReceivedFrames undelivered;
  if (pump_) stop_pump(undelivered);
  error_code ignored;
  if (socket_.is_open())
    socket_.close(ignored);
  else
    ::close(descriptor_);
  descriptor_ = -1;
  batch_.reset();
}

// --- TLS ---

void FrameStream::connect_tls(std::shared_ptr<const TlsCredentials> credentials) {
  write_state_ = WriteState::writing;
  tls_ =
      std::make_unique<TlsSession>(std::move(credentials), descriptor_, TlsSession::Role::client);
  asio::post(socket_.get_executor(), [this, self = shared_from_this()] { handshake_turn(); });
}

void FrameStream::accept_tls(std::shared_ptr<const TlsCredentials> credentials) {
  write_state_ = WriteState::writing;
  socket_.async_wait(Socket::wait_read, [this, self = shared_from_this(),
                                         credentials = std::move(credentials)](error_code error) {
    if (!open_) return;
    char first = 0;
    socket_.receive(asio::buffer(&first, 1), Socket::message_peek, error);
    if (error == asio::error::would_block) return accept_tls(credentials);
    if (first != TlsSession::first_byte) return start_frames();
    if (!credentials)
      return end({StreamEnd::Kind::failed,
                  "the other side uses TLS, but this peer has no --secret-file or certificate"});
    tls_ = std::make_unique<TlsSession>(credentials, descriptor_, TlsSession::Role::server);
    handshake_turn();
  });
}

void FrameStream::handshake_turn() {
  if (!open_) return;
  using Progress = TlsSession::Progress;
  const Progress progress = tls_->handshake();
  if (progress == Progress::done) return start_frames();
  if (progress == Progress::failed)
    return end({StreamEnd::Kind::failed, describe_failure("closed during the TLS handshake")});
  socket_.async_wait(progress == Progress::wants_read ? Socket::wait_read : Socket::wait_write,
                     [this, self = shared_from_this()](error_code) { handshake_turn(); });
}

void FrameStream::start_frames() {
  started_ = true;
  post_write_turn();
  post_read_turn();
}

std::string FrameStream::describe_failure(std::string fallback) const {
  if (tls_ && tls_->problem()) return "TLS: " + tls_->problem()->text;
  if (tls_ && tls_->unanswered())
    return "no answer to the TLS handshake: that peer has just stopped, or has no --secret-file or "
           "certificate";
  return fallback;
}

// --- reading ---

void FrameStream::start_reading() {
  CANOPY_ASSERT(!started_);
  started_ = true;
  wait_readable();
}

void FrameStream::resume_reading() {
  paused_ = false;
  // Whole frames may wait in the parser, which no socket event would tell.
  if (started_ && open_ && !input_ended_) post_read_turn();
}

void FrameStream::wait_readable() {
  if (read_pending_) return;
  read_pending_ = true;
  socket_.async_wait(Socket::wait_read, [this, self = shared_from_this()](error_code error) {
    read_pending_ = false;
    if (!open_) return;
    if (is_failure(error))
      end({StreamEnd::Kind::failed, error.message()});
    else
      read_turn();
  });
}

void FrameStream::post_read_turn() {
  if (read_pending_) return;
  read_pending_ = true;
  asio::post(socket_.get_executor(), [this, self = shared_from_this()] {
    read_pending_ = false;
    if (open_) read_turn();
  });
}

// The reads of one turn share their answers, and the waking of the application's threads.
void FrameStream::read_turn() {
  const node::CompletionScope completions;
  int frames_left = frames_per_turn;
  if (!deliver_parsed(frames_left)) return;
  if (pump_) {
    pump_->take_input(*pumped_);
    count_input(pumped_->bytes);
    deliver_parsed(frames_left);
    return;
  }
  pumped_.reset();
  const std::uint64_t end = bytes_read_ + read_bytes_per_turn;
  ReadResult read;
  do {
    read = read_socket(descriptor_, tls_.get(), parser_);
    if (read.has_heard) read_at_ = mono_now();
    if (read.end) return end_of_input(read.end);
    count_input(read.bytes);
    if (!deliver_parsed(frames_left)) return;
    if (!read.has_more) return wait_readable();
  } while (read.bytes != 0 && bytes_read_ < end);
  post_read_turn();
}

void FrameStream::count_input(std::size_t bytes) {
  bytes_read_ += bytes;
  stream_counters().bytes_in += bytes;
}

std::optional<wire::Frame> FrameStream::next_frame() {
  if (pumped_ && !pumped_->empty()) return pumped_->next();
  return pump_ ? std::nullopt : parser_.next();
}

// Whether reading may go on now; if not, whoever stopped it arranged the rest.
bool FrameStream::deliver_parsed(int& frames_left) {
  for (; !paused_; --frames_left) {
    if (frames_left == 0) {
      post_read_turn();
      return false;
    }
    const auto frame = next_frame();
    if (!frame) break;
    ++stream_counters().frames_in;
    on_frame(*frame);
    if (!open_) return false;
  }
  if (paused_) return false;
  // A pump that has reported the end no longer uses the parser.
  const error_code pump_end = pumped_ ? pumped_->end : error_code();
  if (pump_ && !pump_end) return true;
  if (const auto& malformed = parser_.error()) {
    ++stream_counters().malformed;
    end({StreamEnd::Kind::malformed, malformed->reason});
    return false;
  }
  if (pump_end) end_of_input(pump_end);
  return !pump_end;
}

void FrameStream::end_of_input(const error_code& error) {
  if (error != asio::error::eof)
    return end({StreamEnd::Kind::failed, describe_failure(error.message())});
  if (!write_error_.empty()) return end({StreamEnd::Kind::failed, std::move(write_error_)});
  if (parser_.pending() == 0) return end({StreamEnd::Kind::closed, "closed by the other side"});
  ++stream_counters().truncated;
  end({StreamEnd::Kind::truncated, "closed in the middle of a frame"});
}

void FrameStream::end(StreamEnd end) {
  input_ended_ = true;
  if (end.kind != StreamEnd::Kind::closed) close();
  on_end(end);
}

// --- writing ---

void FrameStream::flush() {
  if (open_ && write_state_ == WriteState::idle) post_write_turn();
}

void FrameStream::finish_writing() {
  finishing_ = true;
  flush();
}

void FrameStream::post_write_turn() {
  write_state_ = WriteState::writing;
  asio::post(socket_.get_executor(), write_turn_memory_.bind([this, self = shared_from_this()] {
    if (open_) write_turn();
  }));
}

void FrameStream::wait_writable() {
  write_state_ = WriteState::waiting;
  if (write_blocked_since_ == never) write_blocked_since_ = mono_now();
  if (pump_) return pump_->await_room();
  socket_.async_wait(Socket::wait_write, [this, self = shared_from_this()](error_code error) {
    if (!open_ || write_state_ != WriteState::waiting) return;
    if (is_failure(error))
      write_failed(error);
    else
      write_turn();
  });
}

void FrameStream::write_turn() {
  write_state_ = WriteState::writing;
  if (pump_) return write_through_pump();
  if (!batch_) batch_ = pool_->take();
  if (batch_->empty() && !gather_next()) return;
  if (!write_some()) return;
  // Another turn is needed only if there is more to write.
  batch_->clear();
  if (gather_next()) post_write_turn();
}

// Returns whether there is something to write now. Otherwise the next step is arranged.
bool FrameStream::gather_next() {
  if (socket_is_full()) {
    wait_writable();
    return false;
  }
  write_blocked_since_ = never;
  gather(*batch_);
  if (!open_) return false;
  if (batch_->empty()) {
    all_written();
    return false;
  }
  bytes_gathered_ += batch_->bytes();
  stream_counters().bytes_out += batch_->bytes();
  stream_counters().frames_out += batch_->frames();
  return true;
}

// Whether the whole batch is in the socket; if not, the rest is arranged.
bool FrameStream::write_some() {
  const WriteResult write = write_socket(descriptor_, tls_.get(), *batch_);
  if (write.calls != 0) write_blocked_since_ = never;
  stream_counters().writes += write.calls;
  bytes_written_ += write.bytes;
  if (batch_->written()) return true;
  if (write.error)
    write_failed(write.error);
  else
    wait_writable();
  return false;
}

// What the other side sent before the connection broke is still read; the end
// of it comes soon, and tells.
void FrameStream::write_failed(const error_code& error) {
  write_state_ = WriteState::finished;
  batch_.reset();
  if (!started_ || paused_ || input_ended_) return end({StreamEnd::Kind::failed, error.message()});
  write_error_ = error.message();
}

void FrameStream::all_written() {
  pool_->give_back(std::move(batch_));
  write_state_ = WriteState::idle;
  if (finishing_) {
    write_state_ = WriteState::finished;
    ::shutdown(descriptor_, SHUT_WR);
  }
  on_flushed();
}

// --- I/O threads ---

void FrameStream::move_to_io_thread(const IoThreadOptions& options) {
  // A pump reads only behind frames that have been delivered, so none may wait in the parser.
  const bool is_flowing = open_ && !input_ended_ && !paused_ && !finishing_;
  if (!is_flowing || pump_ || pumped_ || !write_error_.empty() || parser_.has_frame()) return;
  auto thread = pool_->threads.choose(options);
  if (!thread) return;
  const auto wake = [loop = executor(), weak = weak_from_this()] {
    asio::post(loop, [weak] {
      if (const auto self = weak.lock()) self->on_pump_ready();
    });
  };
  auto pump = std::make_shared<StreamPump>(thread->context(), tls_.get(), parser_, wake);
  if (!pump->start(descriptor_)) return;
  io_thread_ = std::move(thread);
  pump_ = std::move(pump);
  pumped_ = std::make_unique<ReceivedFrames>();
  // This cancels the waits for the socket, whose handlers then continue with the pump.
  socket_.release();
}

void FrameStream::return_from_io_thread() {
  if (!pump_ || input_ended_ || !pumped_->empty() || pumped_->end) return;
  const auto self = shared_from_this();
  pumped_->clear();
  StreamPump::Output output = stop_pump(*pumped_);
  count_input(pumped_->bytes);
  error_code error;
  socket_.assign(protocol_, descriptor_, error);
  if (error) return end({StreamEnd::Kind::failed, error.message()});
  post_read_turn();
  if (output.error) write_error_ = output.error.message();
  if (write_state_ == WriteState::finished) return;
  if (output.batch) batch_ = std::move(output.batch);
  if (write_state_ != WriteState::writing) post_write_turn();
}

StreamPump::Output FrameStream::stop_pump(ReceivedFrames& input) {
  StreamPump::Output output = pump_->stop(input);
  stream_counters().writes += output.writes;
  bytes_written_ = bytes_written();
  read_at_ = read_at();
  write_blocked_since_ = write_blocked_since();
  pump_.reset();
  io_thread_.reset();
  return output;
}

void FrameStream::on_pump_ready() {
  if (pump_ && !input_ended_ && !read_pending_) read_turn();
  if (pump_ && write_state_ == WriteState::waiting) write_turn();
}

// Nothing is gathered while the pump writes, so a backlog stays in the owner's queue.
void FrameStream::write_through_pump() {
  std::optional<StreamPump::Output> output = pump_->take_output();
  if (!output) {
    write_state_ = WriteState::waiting;
    return;
  }
  stream_counters().writes += output->writes;
  if (output->error) return write_failed(output->error);
  if (!batch_) batch_ = output->batch ? std::move(output->batch) : pool_->take();
  if (batch_->empty() && !gather_next()) return;
  write_blocked_since_ = never;
  pump_->write(std::move(batch_));
  write_state_ = WriteState::idle;
  if (finishing_ || has_more_to_gather()) post_write_turn();
}

}  // namespace canopy::net
