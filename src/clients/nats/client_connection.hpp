// One NATS client: it executes the client's commands in order. Used on the node's executor only.
//
// A command that depends on earlier ones stays in the input buffer until they are complete, and the
// socket is not read meanwhile. That gives a flush its meaning, and passes flow control on:
//
//   PUB     waits until its receivers know earlier subscriptions, and for room in the window
//   SUB     waits for earlier publishes, unless it is for an inbox
//   UNSUB   waits for the client's own messages to that subscription
//   PING    waits for all of these
//
// A SUB or PING that has waited 50 ms for publishes or joins lets the later commands pass. The PONG
// still follows when those have completed (deferred_flushes.hpp).
#pragma once

#include <boost/asio/steady_timer.hpp>

#include "clients/nats/client_publisher.hpp"

namespace canopy::clients::nats {

class ClientConnection final : public net::Protocol,

                               private SubscriberSet::Owner,
                               public std::enable_shared_from_this<ClientConnection> {
 public:
  ClientConnection(Context& context, std::shared_ptr<net::Connection> connection);

  // Continues with the input later, if a command is waiting.
  void wake() override;
  // Sends Context::info again, if the client accepts that.
  void send_info();
  // Applies Context::tokens.
  void review_rights();
  // The steps of a shutdown. After the first, the client can finish the work that it has received.
  // After the second, its queue subscriptions collect work, which the third hands back to the
  // members that have reconnected by then.
  void drain() { client_.subscribers.drain_shared_work(); }
  void dismiss();
  void release_work();
  void disconnect();

  const SubscriberSet& subscribers() const noexcept { return client_.subscribers; }
  json::object describe() const;

 private:
  std::string greeting() override;
  bool reads_to_end() const override { return true; }
  std::size_t read_bytes_max() const override;
  void on_opened() override;
  void on_input() override;
  void on_output_failed() override;
  void on_tick(MonoTime now) override;
  void on_handshake_failed(const std::string& reason) override;
  void on_closed() override;
  void on_refused(std::string_view filter, std::string_view queue, error_code error) override;
  void on_too_slow() override;
  void on_dropped() override;
  void on_head_start(detail::KnownTo known_to) override { publisher_.on_head_start(known_to); }

  void process();
  void reject(ParseStatus status);
  // These return false if the command has to wait.
  bool execute(const Command& command, std::string_view text);
  bool subscribe(const Command& command);
  bool ping();
  bool send_pong();
  bool send_deferred_pongs();
  bool has_waited_enough();

  void write_pong();
  void connect(std::string_view text);
  void look_ahead();
  // Disconnects the client, and logs why. What it has sent is still executed.
  void shed(std::string_view reason);
  // The same, but its input is discarded. `error` is the protocol's text, or empty.
  void fail(std::string_view error, std::string_view reason);

  Context& context_;
  ClientState client_;
  DeferredFlushes flushes_;
  ClientPublisher publisher_{client_, flushes_};
  const MonoTime started_;

  std::size_t scanned_bytes_ = 0;  // of the input, by look_ahead()
  std::size_t pings_early_ = 0;    // see ping()
  std::size_t pings_due_ = 0;
  boost::asio::steady_timer patience_timer_;
  bool holds_work_ = false;
  bool is_patience_timed_ = false;
  MonoTime waiting_since_ = never;  // a SUB or PING
  MonoTime connect_by_ = never;
  MonoTime next_ping_;
  unsigned unanswered_pings_ = 0;
  bool waiting_ = false;  // the first command of the input cannot be executed yet
  bool wake_posted_ = false;
  bool awaits_output_ = false;
  bool failed_ = false;
  bool ponged_ = false;  // before the first PONG, an INFO or a PING would break some clients
  bool info_changed_ = false;
};

}  // namespace canopy::clients::nats
