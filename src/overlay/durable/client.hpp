// Makes calls to a group's log from any peer, and repeats them while its gateway fails over.
//
// The gateway that serves a log is called its home. Homes are found by a Finder, and cached until a
// call to one fails. If a log has no home, the group's root decides whether the call waits or
// fails. Not thread-safe.
#pragma once

#include "overlay/durable/finder.hpp"
#include "overlay/durable/log_caller.hpp"

namespace canopy::durable {

class Client final : public LogCaller {
 public:
  // Creates the group at its root.
  using Define = std::function<void(const scribe::LogDefinition&, const scribe::CreateCompletion&)>;

  Client(Host& host, calls::Transport& transport)
      : host_(host), transport_(transport), finder_(host, transport) {}

  Host& host() const { return host_; }

  void call(Call call, OnAnswer done) override;
  void call_once(Call call, OnAnswer done) override;
  Duration round_trip(const Id& group) override;
  Call::Keep keep_for(const Id& group) override;
  Quota& budget() override { return budget_; }
  MonoTime now() const override { return host_.env.now(); }
  void after(Duration delay, Host::Task task) override { host_.env.after(delay, std::move(task)); }

  // This peer's readers, by log and consumer. Their commits fail once another has taken over.
  std::map<std::pair<Id, std::string>, std::uint64_t> readers;

  // The gateway that is known to serve the log, if any.
  PeerRef gateway_of(const Id& group) const;

  // Defines the group only once a gateway is known to be able to store it. Repeating an
  // interrupted creation completes it.
  void create(Call call, Define define, scribe::CreateCompletion done);

  // Makes the log's gateway fetch the group's definition, which has changed.
  void definition_changed(const wire::GroupName& group, Host::Task done);

  // Says why no gateway serves this durable group, if none does. Makes one attempt.
  void check(const wire::GroupState& group,
             const std::function<void(boost::system::error_code)>& done);

  // The link to this peer is lost, or the peer has left. If it was a gateway, no call waits for it.
  void on_unreachable(const PeerDescriptor& peer);

 private:
  // One call, with all of its attempts.
  struct Exchange {
    Call call;
    OnAnswer done;
    MonoTime started;
    std::optional<PeerDescriptor> gateway = {};  // If it is set, no other gateway may be used.
    unsigned timeouts = 0;
    bool in_doubt = false;           // An attempt may have had an effect.
    Answer obstacle = {};            // The cause of the latest failure, if one is known.
    MonoTime missing_since = never;  // Since then, the gateway has answered but lacked the log.
  };
  struct Creation {
    Call call;
    Define define;
    scribe::CreateCompletion done;
    MonoTime started;
  };
  using ExchangePtr = std::shared_ptr<Exchange>;

  void add_known_list(Call& call) const;
  void attempt(const ExchangePtr& exchange);
  void send(const ExchangePtr& exchange, const PeerDescriptor& gateway);
  void explain_absence(const ExchangePtr& exchange, const Location& location);
  void await_log(const ExchangePtr& exchange, const wire::GroupState& group,
                 const Location& location);
  static void give_up(Exchange& exchange);
  void retry(const ExchangePtr& exchange);
  void place(const Creation& creation);
  void refuse(const Creation& creation, const Location& location);
  void define(const Creation& creation, const Location& location);
  void create_log(const Call& request, const Location& location, const OnAnswer& done);

  Host& host_;
  calls::Transport& transport_;
  Finder finder_;
  Quota budget_{SIZE_MAX, host_.scribe.config().window_budget};
  std::map<Id, PeerDescriptor> homes_;
  std::set<Id> gateways_used_;  // It contains every peer that `homes_` names.
};

}  // namespace canopy::durable
