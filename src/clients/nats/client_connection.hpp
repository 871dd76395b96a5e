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
//
// A publish also needs its subject's access list. It waits for that in the buffer if its order
// among other subjects matters. Otherwise it is parked, so that a silent root delays no other
// subject.
#pragma once

#include <boost/asio/steady_timer.hpp>

#include "clients/nats/deferred_flushes.hpp"
#include "clients/nats/offered_requests.hpp"
#include "clients/nats/parser.hpp"
#include "clients/nats/publish_batcher.hpp"
#include "clients/nats/subscriber_set.hpp"

namespace canopy::clients::nats {

class ClientConnection final : public net::Protocol,
                               public PublishBatcher::Owner,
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
  void drain() { subscribers_.drain_shared_work(); }
  void dismiss();
  void release_work();
  void disconnect();

  const SubscriberSet& subscribers() const noexcept { return subscribers_; }
  json::object describe() const;

 private:
  enum class Admission : std::uint8_t { unknown, checking, decided, parked };

  // A publish with a reply subject.
  struct Request {
    GroupName subject;
    std::string reply;
    std::optional<Content> content = {};  // if the group may have native responders
  };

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
  void on_head_start(detail::KnownTo known_to) override;
  void on_outcome(std::string_view subject, Content content, error_code error,
                  const PublishResult& result) override;
  void on_completed(std::size_t cost, std::uint64_t period) override;

  void process();
  void reject(ParseStatus status);
  // These return false if the command has to wait.
  bool execute(const Command& command);
  bool subscribe(const Command& command);
  bool publish(const Command& command);
  bool ping();
  bool send_pong();
  bool send_deferred_pongs();
  bool has_waited_enough();
  bool has_room();
  bool has_room_for_job(std::string_view subject);
  bool knows_subscriptions() const;
  bool is_admitted(std::string_view subject);

  bool is_dismissed() const { return context_.info.shutting_down && !connection_->is_open(); }
  JobBudget::Account job_account(std::string_view subject) const;
  void defer_flush(std::size_t pongs);
  void write_pong();
  void finish_publish(const Command& command);
  void park();
  void unpark(const std::string& subject, error_code refusal);
  void connect(std::string_view text);
  void look_ahead();
  void send(const Command& command);
  void collect_completions();
  void note_failure(error_code error, const PublishResult& result = {});

  // In client_requests.cpp:
  void finish_request(Request& request, error_code error, const PublishResult& result);
  void answer_request(Request& request, error_code error, const PublishResult& result);
  void offer_to_native_responders(Request& request, bool is_stored);
  void cancel_abandoned_requests();
  void answer(const std::string& reply, Content content);

  void write(std::string_view text) { connection_->write(text); }
  void acknowledge();
  void send_error(std::string_view text);
  void deny(std::string_view action, std::string_view subject, std::string_view queue = {});
  // Disconnects the client, and logs why. What it has sent is still executed.
  void shed(std::string_view reason);
  // The same, but its input is discarded. `error` is the protocol's text, or empty.
  void fail(std::string_view error, std::string_view reason);

  Context& context_;
  const std::shared_ptr<net::Connection> connection_;
  const std::uint64_t id_;
  const MonoTime started_;
  ConnectOptions options_;
  Session session_;
  SubscriberSet subscribers_;
  PublishBatcher batcher_;

  GroupName subject_;  // of the latest publish
  Admission admission_ = Admission::unknown;
  error_code refusal_;                                         // of subject_, once it is decided
  PublishBatcher::Route route_ = PublishBatcher::Route::none;  // of subject_

  struct Parked {
    std::string commands;
    std::map<std::uint64_t, std::size_t> costs;  // by period
  };
  std::map<std::string, Parked, std::less<>> parked_;  // by subject
  std::string_view command_text_;                      // of the command that is being executed
  // Subscriptions with a head start: those that a flush waits for, those that some peer which
  // answers may not know yet, and the peers that know all of the latter.
  std::size_t incomplete_joins_ = 0;
  std::size_t unknown_joins_ = 0;
  detail::KnownTo known_to_ = detail::KnownTo::all;
  std::size_t unacknowledged_bytes_ = 0;
  OfferedRequests offered_;
  std::size_t scanned_bytes_ = 0;  // of the input, by look_ahead()
  std::uint64_t published_ = 0;
  std::size_t pings_early_ = 0;  // see ping()
  std::size_t pings_due_ = 0;
  DeferredFlushes flushes_;
  boost::asio::steady_timer patience_timer_;
  bool holds_work_ = false;
  bool is_patience_timed_ = false;
  MonoTime waiting_since_ = never;  // a SUB or PING
  MonoTime connect_by_ = never;
  MonoTime next_ping_;
  unsigned unanswered_pings_ = 0;
  unsigned ticks_without_echo_ = 0;
  bool waiting_ = false;  // the first command of the input cannot be executed yet
  bool wake_posted_ = false;
  bool awaits_output_ = false;
  bool awaits_room_ = false;
  bool failed_ = false;
  bool ponged_ = false;  // before the first PONG, an INFO or a PING would break some clients
  bool info_changed_ = false;
};

}  // namespace canopy::clients::nats
