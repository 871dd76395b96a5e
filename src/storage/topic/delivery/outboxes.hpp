// The outboxes of one topic, created when they are first needed. A subscription has one for its
// endpoint and one for its dead-letter queue.
#pragma once

#include <map>
#include <memory>

#include "storage/topic/delivery/outbox.hpp"

namespace canopy::topic {

class Outboxes {
 public:
  explicit Outboxes(Topic& topic) : topic_(topic) {}

  void restore(std::uint64_t id, std::uint64_t size) { open(id).backlog().restore(size); }
  // Starts all outboxes, and ends their pauses.
  void resume();

  void add(const Subscription& subscription, const Delivery& delivery);
  // Moves the delivery to the dead-letter queue, or drops it if there is none.
  void give_up(const Subscription& subscription, Delivery delivery, const std::string& reason);
  // Whether new messages for this queue subscriber must line up behind its backlog.
  bool holds_back(const Subscription& subscription) const;
  // Finds out whether its group is durable, because nobody can tell while that is unavailable.
  void look_up_group(const Subscription& subscription);
  // Must be called before a subscription is erased.
  void discard(const Subscription& subscription);

  std::uint64_t backlog_size() const;

 private:
  Outbox& open(std::uint64_t id);
  void send(const Subscription& subscription, std::vector<Delivery> deliveries, OnAttempts done);
  void send_dead_letters(std::uint64_t number, std::vector<Delivery> deliveries, OnAttempts done);
  void drop(const Subscription& subscription, const Delivery& delivery, const std::string& reason);

  Topic& topic_;
  std::map<std::uint64_t, std::unique_ptr<Outbox>> outboxes_;
  Lifetime lifetime_;
};

}  // namespace canopy::topic
