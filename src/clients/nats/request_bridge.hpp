// Lets NATS subscribers answer Canopy's own requests. Used on the node's executor only.
//
// A request that no member of its group takes is offered to the daemons with --nats in turn
// (base/text/daemon_groups.hpp). The first that has a matching subscriber publishes it with a
// reply subject, so it reaches the same subscribers as a NATS request, and passes the first reply
// back.
#pragma once

#include "clients/nats/context.hpp"

namespace canopy::clients::nats {

class RequestBridge {
 public:
  using HasSubscriber = std::function<bool(std::string_view subject)>;

  // The executor must not run after the destruction.
  RequestBridge(Hub& hub, HasSubscriber has_subscriber);

  // Joins, unless it has done so or is doing so.
  void keep_joined();

  // How often all places for open requests were taken.
  std::uint64_t times_full() const noexcept { return times_full_; }

 private:
  struct Intake {
    Subscription subscription;
    bool active = false;  // joining or receiving
    void (RequestBridge::*handle)(Event&) = nullptr;
  };

  void join(Intake& intake, const GroupName& name, const JoinOptions& options);
  void receive(Intake& intake);
  void on_request(Event& event);
  void on_reply(Event& event);
  void publish(const GroupName& subject, const std::string& reply);

  Hub& hub_;
  const HasSubscriber has_subscriber_;
  const std::string inbox_;  // the prefix of the reply subjects
  Intake requests_{.subscription = {}, .handle = &RequestBridge::on_request};
  Intake replies_{.subscription = {}, .handle = &RequestBridge::on_reply};
  std::map<std::string, Message> open_;  // by reply subject; erasing one declines it
  std::uint64_t times_full_ = 0;
  net::LogLimit log_limit_;
};

}  // namespace canopy::clients::nats
