// Reads, writes and encrypts for one busy FrameStream, on an I/O thread.
//
// From start() until stop(), the pump has the stream's socket, TLS session and parser to itself.
// It holds at most one batch to write, and stops reading while input_bytes_max wait to be taken,
// so both directions keep the backpressure of a socket. The stream's thread calls the public
// functions. Only stop() can wait for a system call.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include <boost/asio/io_context.hpp>
#include <boost/asio/posix/basic_stream_descriptor.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/system/error_code.hpp>

#include "base/time.hpp"
#include "node/links/read_pause.hpp"
#include "node/links/write_batch.hpp"
#include "overlay/wire/frame.hpp"

namespace canopy::net {

class TlsSession;

// Frames that have left their parser, and so have copies of their headers.
class ReceivedFrames {
 public:
  void add(wire::Frame frame);
  // The header is valid until this object is changed by anything but next().
  std::optional<wire::Frame> next();
  bool empty() const noexcept { return next_ == frames_.size(); }
  void clear() noexcept;

  std::size_t bytes = 0;          // read from the socket, including unfinished frames
  boost::system::error_code end;  // why no frame follows these

 private:
  struct Entry {
    wire::Frame frame;
    std::size_t header_begin = 0;
    std::size_t header_size = 0;
  };

  std::vector<Entry> frames_;
  std::string headers_;
  std::size_t next_ = 0;
};

class StreamPump : public std::enable_shared_from_this<StreamPump> {
 public:
  static constexpr std::size_t input_bytes_max = std::size_t{512} << 10;

  // What became of the latest write() or await_room().
  struct Output {
    std::unique_ptr<WriteBatch> batch;
    std::uint64_t writes = 0;  // system calls
    boost::system::error_code error;
  };

  // `tls` may be null. The I/O thread calls `wake` when there is input, or when a refused
  // take_output() would succeed. It never does so after stop().
  StreamPump(boost::asio::io_context& loop, TlsSession* tls, wire::FrameParser& parser,
             std::function<void()> wake);

  // Returns false if the loop cannot watch the descriptor. The caller remains its owner.
  bool start(int descriptor);
  // Returns what is left, in both directions. `input` must be empty.
  Output stop(ReceivedFrames& input);

  // `input` must be empty.
  void take_input(ReceivedFrames& input);

  // Returns nothing while the pump is writing or waiting for room.
  std::optional<Output> take_output();
  // Either of these may follow a successful take_output().
  void write(std::unique_ptr<WriteBatch> batch);
  void await_room();

  std::uint64_t bytes_written() const noexcept { return bytes_written_; }
  MonoTime read_at() const noexcept { return read_at_; }
  MonoTime write_blocked_since() const noexcept { return write_blocked_since_; }

 private:
  using Descriptor =
      boost::asio::posix::basic_stream_descriptor<boost::asio::io_context::executor_type>;
  using Step = void (StreamPump::*)();

  enum class Writer : std::uint8_t {
    idle,     // the stream's thread may use `output_`
    busy,     // the I/O thread has it
    awaited,  // the same, and the stream is to be woken afterwards
  };

  // What has been read since the socket was last empty.
  struct Burst {
    std::size_t bytes = 0;
    bool has_chunk = false;
  };

  auto unless_stopped(Step step);
  void read_turn();
  void await_input();
  void write_turn();
  void wait_for_room();
  void finish_output();
  void begin_output(Writer state, Step step);

  const boost::asio::io_context::executor_type executor_;
  TlsSession* const tls_;
  wire::FrameParser& parser_;
  const std::function<void()> wake_;

  // The I/O thread holds this during each step. The socket is open until stop().
  std::mutex step_mutex_;
  Descriptor socket_;
  Output output_;
  Burst burst_;
  ReadPause pause_;
  boost::asio::steady_timer pause_timer_;

  std::mutex mutex_;  // for the next four
  ReceivedFrames input_;
  bool is_input_announced_ = false;
  bool reading_suspended_ = false;
  Writer writer_ = Writer::idle;

  std::atomic<std::uint64_t> bytes_written_ = 0;
  std::atomic<MonoTime> read_at_ = MonoTime{};
  std::atomic<MonoTime> write_blocked_since_ = never;
};

}  // namespace canopy::net
