// Frames over a connected socket: the part that links between peers and the
// control socket have in common.
//
// Reading: waits until the socket is readable, reads into the parser's slab and
// hands over at most read_bytes_per_turn and frames_per_turn before other streams
// get their turn. Writing: flush() asks gather() for frames and writes them in
// one system call; while the socket takes no more, nothing is gathered, so what
// waits stays in the owner's bounded queue. An idle stream owns no write
// buffers.
//
// A busy stream can leave its system calls and TLS to a pump on another thread
// (stream_pump.hpp). Its hooks and guarantees stay the same.
//
// Ownership: by shared_ptr; operations under way hold one too. close() ends
// everything at once and no hook is called after it. All calls and hooks on one
// thread, the one that runs the socket's executor.
#pragma once

#include <algorithm>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <boost/asio/generic/stream_protocol.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/system/error_code.hpp>

#include "base/time.hpp"
#include "io/handler_memory.hpp"
#include "node/links/counters.hpp"
#include "node/links/io_threads.hpp"
#include "node/links/stream_pump.hpp"
#include "node/links/write_batch.hpp"
#include "overlay/wire/frame.hpp"

namespace canopy::net {

class TlsCredentials;
class TlsSession;

// What streams of one loop share: counters, I/O threads and spare write batches.
class StreamPool {
 public:
  StreamCounters counters;
  IoThreads threads;

  std::unique_ptr<WriteBatch> take();
  void give_back(std::unique_ptr<WriteBatch> batch);

 private:
  static constexpr std::size_t spares_max = 8;
  std::vector<std::unique_ptr<WriteBatch>> spares_;
};

// Why nothing more will be read.
struct StreamEnd {
  enum class Kind {
    closed,     // the other side has finished, between two frames
    truncated,  // the other side has finished in the middle of a frame
    malformed,  // it sent something that is no frame
    failed,     // the connection broke
    silent,     // it did not answer the handshake in time
  };
  Kind kind = Kind::closed;
  std::string reason;  // for people
};

class FrameStream : public std::enable_shared_from_this<FrameStream> {
 public:
  using Socket = boost::asio::generic::stream_protocol::socket;

  FrameStream(Socket socket, std::shared_ptr<StreamPool> pool, std::size_t frame_bytes_max);
  virtual ~FrameStream();
  FrameStream(const FrameStream&) = delete;
  FrameStream& operator=(const FrameStream&) = delete;

  bool is_open() const noexcept { return open_; }

  bool uses_io_thread() const noexcept { return pump_ != nullptr; }

  // Null on a plain connection. While an I/O thread has the stream, only what the handshake has
  // settled may be read, unless the input has ended.
  const TlsSession* tls() const noexcept { return tls_.get(); }

  // Stops handing over frames, and resumes. A frame being handed over is the
  // last one. Not reading is what slows the other side down.
  void pause_reading() noexcept { paused_ = true; }
  void resume_reading();

  // Closes at once; what was not written is lost. May be called again.
  void close();

 protected:
  // A whole frame; its header is valid during the call only.
  virtual void on_frame(const wire::Frame& frame) = 0;

  // The next frames to write, until batch.full(). None: there is nothing.
  virtual void gather(WriteBatch& batch) = 0;

  // Whether gather() may have left something. False saves an I/O thread's report of the write.
  virtual bool has_more_to_gather() { return true; }

  // Whether to wait until the socket is writable before the next gather().
  virtual bool socket_is_full() { return false; }

  // gather() had nothing more and everything gathered is in the socket.
  virtual void on_flushed() {}

  // Nothing more will be read. After Kind::closed one can still write, as the
  // other side may read on (until a second end says that it does not); after
  // the others the stream is closed already.
  virtual void on_end(const StreamEnd& end) = 0;

  void start_reading();

  // Alternatives to start_reading(), to be called before flush(). Frames wait for the handshake.
  // accept_tls() continues without TLS if the other side does not start a TLS handshake. Its
  // credentials may be null.
  void connect_tls(std::shared_ptr<const TlsCredentials> credentials);
  void accept_tls(std::shared_ptr<const TlsCredentials> credentials);

  // Writes what gather() has once the current turn of the loop is over, so that
  // all that a turn produces leaves together.
  void flush();

  // Lets the other side read to the end: once gather() has nothing more, only
  // the direction outwards is closed. on_flushed() follows.
  void finish_writing();

  // These move the socket to an I/O thread and back, if that is possible now. They must not be
  // called from a hook. The owner must keep the stream alive while an I/O thread has it.
  void move_to_io_thread(const IoThreadOptions& options);
  void return_from_io_thread();

  // Since when the socket takes no more; `never` if it does.
  MonoTime write_blocked_since() const noexcept {
    return std::min(write_blocked_since_, pump_ ? pump_->write_blocked_since() : never);
  }

  // When bytes were last read from the socket.
  MonoTime read_at() const noexcept {
    return std::max(read_at_, pump_ ? pump_->read_at() : MonoTime{});
  }

  std::uint64_t bytes_read() const noexcept { return bytes_read_; }
  std::uint64_t bytes_gathered() const noexcept { return bytes_gathered_; }
  // Those that the socket has accepted. With an I/O thread, this can grow at any moment.
  std::uint64_t bytes_written() const noexcept {
    return bytes_written_ + (pump_ ? pump_->bytes_written() : 0);
  }

  bool finished_writing() const noexcept { return write_state_ == WriteState::finished; }

  void set_frame_bytes_max(std::size_t bytes) noexcept { parser_.set_max_frame(bytes); }
  StreamCounters& stream_counters() noexcept { return pool_->counters; }
  auto executor() noexcept { return socket_.get_executor(); }
  // -1 once the stream is closed.
  int descriptor() const noexcept { return descriptor_; }

 private:
  enum class WriteState {
    idle,      // nothing gathered
    writing,   // write_turn() runs, or is posted
    waiting,   // for room in the socket, or for the pump
    finished,  // the direction outwards is closed, or broken
  };
  static constexpr int frames_per_turn = 512;
  static constexpr std::size_t read_bytes_per_turn = std::size_t{1} << 20;

  void handshake_turn();
  void start_frames();
  std::string describe_failure(std::string fallback) const;
  void wait_readable();
  void read_turn();
  void post_read_turn();
  bool deliver_parsed(int& frames_left);
  std::optional<wire::Frame> next_frame();
  void count_input(std::size_t bytes);
  void end(StreamEnd end);
  void end_of_input(const boost::system::error_code& error);
  void post_write_turn();
  void write_turn();
  void wait_writable();
  bool gather_next();
  bool write_some();
  void write_failed(const boost::system::error_code& error);
  void all_written();
  void write_through_pump();
  void on_pump_ready();
  StreamPump::Output stop_pump(ReceivedFrames& input);

  // A concrete executor saves copying a polymorphic one for every read and write.
  Socket::rebind_executor<boost::asio::io_context::executor_type>::other socket_;
  Socket::protocol_type protocol_{0, 0};
  int descriptor_ = -1;  // `socket_` has it, unless the pump has
  std::shared_ptr<StreamPool> pool_;
  std::unique_ptr<TlsSession> tls_;
  wire::FrameParser parser_;
  std::shared_ptr<node::EventLoop> io_thread_;
  std::shared_ptr<StreamPump> pump_;
  std::unique_ptr<ReceivedFrames> pumped_;  // these come before the parser's frames
  std::unique_ptr<WriteBatch> batch_;
  HandlerMemory write_turn_memory_;
  WriteState write_state_ = WriteState::idle;
  bool open_ = true;
  bool started_ = false;
  bool paused_ = false;
  bool input_ended_ = false;
  bool read_pending_ = false;  // a wait or a posted turn is under way
  bool finishing_ = false;
  MonoTime write_blocked_since_ = never;
  MonoTime read_at_{};
  std::uint64_t bytes_read_ = 0;
  std::uint64_t bytes_gathered_ = 0;
  std::uint64_t bytes_written_ = 0;  // without those of the current pump
  std::string write_error_;          // what broke the direction outwards
};

}  // namespace canopy::net
