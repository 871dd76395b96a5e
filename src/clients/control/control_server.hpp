// A daemon's side of the control socket: carries out what `canopy` asks for, on
// a Node and on the queues of its gateway.
//
// Bounded: the number of clients, each one's requests under way and groups
// joined, and the bytes queued for it. A client that asks too much at once is
// read no further, one that does not read gets nothing more; neither costs more
// memory. Bytes that are no request close the connection and are logged.
// Closing a connection gives up all that was started through it, memberships
// included.
// One thread, the one that runs the io_context.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <boost/asio/io_context.hpp>

#include "base/text/counter_info.hpp"
#include "clients/session/hub.hpp"
#include "clients/session/tokens.hpp"
#include "io/log_limit.hpp"
#include "node/links/channel.hpp"
#include "node/links/local_socket.hpp"

namespace canopy::node {

struct ControlLimits {
  std::size_t clients_max = 2048;
  std::size_t requests_max = 64;   // under way per client, joined groups not counted
  std::size_t joins_max = 16'384;  // per client
  // Requests that send or delete messages have short answers, and these limits instead.
  std::size_t writes_max = 1024;
  std::size_t write_bytes_max = std::size_t{32} << 20;
  // Between the tree and a client that does not read: per joined group, of all its
  // groups together, and in the socket's queue.
  std::size_t subscription_messages_max = 16'384;
  std::size_t subscription_bytes_max = std::size_t{4} << 20;
  std::size_t client_bytes_max = std::size_t{64} << 20;
  std::size_t queue_bytes_max = std::size_t{1} << 20;
  FlowPolicy flow = FlowPolicy::automatic;  // of joins that name no policy
  std::optional<gid_t> group = {};          // whose members may connect, too
};

#define CANOPY_CONTROL_COUNTERS(COUNTER)                                                         \
  COUNTER(clients, {"control.clients", "Connections of the canopy command that were accepted."}) \
  COUNTER(refused,                                                                               \
          {"control.refused", "Commands refused at --limit-clients, or because of their user."}) \
  COUNTER(clients_over_limit,                                                                    \
          {"control.clients_over_limit", "Commands refused at --limit-clients.",                 \
           warns("limit", "canopy commands were refused", "Raise --limit-clients.")})            \
  COUNTER(requests, {"control.requests", "Requests of the canopy command."})                     \
  COUNTER(accept_errors,                                                                         \
          {"control.accept_errors", "Errors while accepting on the control socket.",             \
           warns("limit", "connections to the control socket could not be accepted",             \
                 remedies::files)})                                                              \
  COUNTER(malformed, {"control.malformed",                                                       \
                      "Control connections closed because of malformed "                         \
                      "data."})

struct ControlCounters {
  CANOPY_CONTROL_COUNTERS(CANOPY_COUNTER_FIELD)
};

class ControlBackups;
class ControlSession;

// What sessions share with their server.
struct ControlHost {
  clients::Hub& hub;
  boost::asio::io_context& io;
  std::function<void()> shutdown;
  ControlLimits limits;
  ControlCounters counters = {};      // what sessions count
  ControlBackups* backups = nullptr;  // the server's
  // A session has asked for minority notices. Empty once the server has gone.
  std::function<void()> watch_majority = {};
  net::LogLimit refusal_log = {};
};

class ControlServer {
 public:
  // A Shutdown request calls `shutdown`, on the io_context's thread; the connection stays open
  // until the server is gone. The hub must outlive the server.
  ControlServer(boost::asio::io_context& io, clients::Hub& hub, std::function<void()> shutdown,
                ControlLimits limits = {});

  // Accepts no more, and closes the connections once what is queued for them
  // has been written, or after two seconds: let the io_context run until then.
  ~ControlServer();
  ControlServer(const ControlServer&) = delete;
  ControlServer& operator=(const ControlServer&) = delete;

  // Opens the control socket. Throws net::ListenError.
  void listen(std::string path);
  // Lets clients back up the node's data directory.
  void serve_backups(const std::string& data_directory);

  // Serves a client that another listener has accepted, and which counts against that one's limits.
  std::shared_ptr<ControlSession> serve(std::shared_ptr<net::Channel> channel,
                                        const clients::Client& client);

  // Refuses further messages, and calls `done` when those in flight are acknowledged, or after
  // `time_max` or 2 s. Clients then know exactly which messages to send again after a restart.
  void drain(Duration time_max, std::function<void()> done);

  const std::string& path() const noexcept { return listener_->path(); }
  ControlCounters counters() const noexcept;
  std::size_t clients() const noexcept;  // connected to the socket now

 private:
  void accept(std::shared_ptr<net::FrameChannel> channel);
  net::LocalListenerOptions listener_options();
  void await_sends(MonoTime deadline, std::function<void()> done);
  void watch_majority();
  void check_majority();
  void turn_away(net::FrameChannel& channel, errc error, const std::string& text);

  std::shared_ptr<ControlHost> host_;
  std::vector<std::weak_ptr<ControlSession>> sessions_;
  std::uint64_t malformed_seen_ = 0;
  std::unique_ptr<ControlBackups> backups_;
  TimerQueue::Entry drain_timer_ = TimerQueue::none;
  TimerQueue::Entry majority_timer_ = TimerQueue::none;
  std::unique_ptr<net::LocalListener> listener_;
};

}  // namespace canopy::node
