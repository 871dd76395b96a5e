// A topic with the workers that deliver its messages. Destroying it stops them; everything that
// they have not finished remains stored.
#pragma once

#include <string>

#include "storage/topic/delivery/bridge_inbox.hpp"
#include "storage/topic/delivery/deduplication.hpp"

namespace canopy::topic {

class ActiveTopic : public Topic {
 public:
  using Topic::Topic;

  // Reads the records, starts the workers and calls `done`.
  void load(Task done) { load_from(record_key(Table::counter), std::move(done)); }

  void remove_subscription(const Subscription& subscription);
  // Removes the unconfirmed subscriptions whose tokens have expired.
  void remove_expired_subscriptions();

  Outboxes outboxes{*this};
  FanOut fan_out{*this, outboxes};
  Deduplication deduplication{*this, fan_out};
  BridgeInbox inbox{*this, fan_out};
  std::string signing_key;  // in PEM; see Table::signing_key

 private:
  void load_from(std::string key, Task done);
  void restore_record(const queue::Record& record);
};

}  // namespace canopy::topic
