// A connection to a local or remote daemon, which matches the answers of the control protocol with
// their requests. It never blocks, and can be opened again. For the thread of its io_context.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include <boost/asio/io_context.hpp>

#include "io/timer_queue.hpp"
#include "node/client/connection/tunnel.hpp"
#include "node/links/frame_channel.hpp"
#include "overlay/wire/control_codec.hpp"
#include "overlay/wire/control_requests.hpp"

namespace canopy::client {

struct DaemonAddress {
  // It gets the channel, or null if the daemon refuses the connection.
  using Connected = std::function<void(std::shared_ptr<net::Channel>)>;

  std::string name;  // the socket's path, or the server's URL
  std::optional<ServerAddress> server = {};
  Duration connect_time_max = std::chrono::seconds(5);
  // If it is set, it replaces the sockets. It answers later on the client's loop, or never.
  std::function<void(const DaemonAddress&, Connected)> connect = {};
};

class Connection {
 public:
  using Handler = std::function<void(const control::AnswerEnvelope& answer, bool more)>;
  using Opened = std::function<void(const std::optional<Failure>& problem)>;

  // `observer` is called after each answer, and when the daemon hangs up.
  Connection(boost::asio::io_context& io, node::TimerQueue& timers,
             std::function<void()> observer = {});
  ~Connection();
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  // Its token is the latest that was read from the token file.
  const DaemonAddress& address() const noexcept { return address_; }
  void set_address(DaemonAddress address) { address_ = std::move(address); }
  std::uint64_t answers_received() const noexcept { return answers_; }  // on all connections
  // See Progress.wants_minority_notices in control.proto.
  void on_minority_notice(std::function<void()> handler) { on_notice_ = std::move(handler); }

  // Disconnects, and connects again. `opened` is never called within this call.
  void open(Opened opened);
  // Forgets all requests, and an open() in progress.
  void disconnect();

  // Returns the request's id. The handler gets each answer. Throws Failure if the request does not
  // fit a frame.
  std::uint64_t start(control::RequestEnvelope request, Handler handler);
  // Ends a request, if it is in progress. Its handler is not called again.
  void cancel(std::uint64_t id);
  // Lets the daemon free what it still holds for a request that has had its last answer.
  void release(std::uint64_t id);
  bool is_idle() const noexcept { return handlers_.empty(); }

  // Sends a request that has no answer. Returns false, and sends nothing, if the daemon is behind.
  bool notify(control::RequestEnvelope request);
  // The same, but the request is queued if the daemon is behind.
  void send(control::RequestEnvelope request);

  bool hung_up() const noexcept { return hung_up_; }
  Failure hangup() const;

 private:
  void limit_opening_time();
  void open_channel();
  void open_socket();
  void open_tunnel();
  void on_tunnel(const std::optional<Failure>& problem);
  void finish_opening(const std::optional<Failure>& problem);
  void on_frame(const wire::Frame& frame);
  void flush();

  boost::asio::io_context& io_;
  node::TimerQueue& timers_;
  DaemonAddress address_;
  const std::function<void()> observer_;
  std::function<void()> on_notice_;
  std::shared_ptr<Opened> opening_;  // the steps of an attempt hold it weakly
  node::TimerQueue::Entry opening_timer_ = node::TimerQueue::none;
  std::optional<Tunnel> tunnel_;
  std::shared_ptr<net::Channel> channel_;
  std::map<std::uint64_t, std::shared_ptr<Handler>> handlers_;  // a handler may remove itself
  std::deque<wire::EncodedFrame> outbox_;
  std::uint64_t next_id_ = 1;
  bool hung_up_ = true;
  std::string hangup_reason_;
  std::uint64_t answers_ = 0;
  bool answered_ = false;  // on any connection so far
  std::optional<Failure> refusal_;
};

}  // namespace canopy::client
