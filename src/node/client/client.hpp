// The client of a daemon: its life cycle and its messaging. queries.hpp has the other operations.
// A Node runs it on the node's thread if NodeOptions::client is set, and the `canopy` command runs
// it on its main thread. Not thread-safe.
#pragma once

#include <canopy/options.hpp>
#include <canopy/request.hpp>

#include "node/client/calls.hpp"
#include "node/client/connection/silence_watch.hpp"
#include "node/client/remote_subscription.hpp"

namespace canopy::client {

template <class... Results>
using Done = const std::shared_ptr<Promise<Results...>>&;

class Client final : private Uplink::Events {
 public:
  struct Hooks {
    std::function<void(const std::string& text)> failed = {};  // to start
    std::function<void(std::size_t bytes)> limit_payload = {};
    // If it is set, it chooses among the daemons, and hears of the connection instead of the log.
    Uplink::Events* owner = nullptr;
    std::chrono::milliseconds reconnect_pause_max = std::chrono::seconds(1);
    Duration answer_time_max = std::chrono::seconds(90);
  };

  // The timer is the client's only clock.
  Client(boost::asio::io_context& io, std::unique_ptr<node::Timer> timer, NodeOptions options,
         std::vector<DaemonAddress> daemons, std::shared_ptr<const peer::HostHandle> host,
         boost::asio::any_io_executor executor, Hooks hooks);
  ~Client();
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;

  // These are as in Node.
  void start(Done<> done);
  void stop(Done<> done);
  void wait(Done<> done);
  void join(const GroupName& group, JoinOptions options, Done<Subscription> done) {
    join_with(group, std::move(options), {}, done);
  }
  void join_with(const GroupName& group, JoinOptions options, SubscriberTerms terms,
                 Done<Subscription> done);
  // Sets `id` for cancel_request().
  void request(const GroupName& group, const Payload& payload, const RequestOptions& options,
               const std::shared_ptr<wire::MessageId>& id, Done<RequestResult> done);
  void cancel_request(const wire::MessageId& id);
  void reply(const std::shared_ptr<detail::OpenRequest>& request, const Payload& payload,
             const ReplyOptions& options, Done<> done);

  void publish(Publication terms, const wire::Batch& batch);
  void break_chain(std::uint64_t chain) { publisher_.break_chain(chain); }
  bool awaits_publish_answer() const noexcept { return publisher_.awaits_answer(); }

  // For subscribers with SubscriberTerms::limits, whose speed the daemon judges by these reports.
  // Returns false, and reports nothing, if no daemon takes the report now.
  bool report_processed(std::uint64_t bytes);
  // The daemon sends its loss reports ahead of the messages that wait there.
  void ask_for_losses();

  // Ends everything at once. `outcome` is that of stop().
  void close(error_code outcome);

  // Why no operation on this group, if any, can start.
  error_code refusal(const GroupName* group, bool may_be_long = false) const;
  // It is `joining` while no daemon is connected.
  NodeState state() const noexcept;
  const std::string& name() const noexcept { return options_.name; }
  std::size_t payload_limit() const;
  const peer::HostHandle& host() const noexcept { return *subscriptions_.host; }
  Calls& calls() noexcept { return calls_; }
  Uplink& uplink() noexcept { return uplink_; }

 private:
  std::optional<Failure> objection(const control::Greeting& daemon) override;
  void on_online() override;
  void on_offline(const Failure& reason) override;
  void check_silence();
  void on_round_failed(const Failure& problems, bool is_conclusive) override;
  void after_answer() override;

  void stop_if_settled();
  void on_denied(error_code error);
  bool notify(control::Progress progress);

  const NodeOptions options_;
  const Hooks hooks_;
  Uplink uplink_;
  Calls calls_{uplink_, hooks_.answer_time_max};
  Publisher publisher_;
  SubscriptionContext subscriptions_;
  SilenceWatch silence_;
  node::TimerQueue::Entry silence_timer_ = node::TimerQueue::none;  // runs only while online
  NodeState state_ = NodeState::created;
  std::shared_ptr<Promise<>> starting_;
  std::vector<std::shared_ptr<Promise<>>> stopping_;
  std::vector<std::shared_ptr<Promise<>>> waiting_;
  error_code failure_;
  std::string logged_;             // the latest problem of this outage
  MonoTime denied_since_ = never;  // by every daemon
  bool rejoining_ = false;         // publishes wait for this node's own subscriptions
  bool saying_goodbye_ = false;
};

}  // namespace canopy::client
