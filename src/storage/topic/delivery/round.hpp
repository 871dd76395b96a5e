// The fan-out of a batch of messages. The round expands them into delivery jobs of a limited number
// of subscribers, and runs a few of those at a time. Each queue gets one batch directly. Other
// subscribers, and queues that fail, get their copies in a stored backlog.
#pragma once

#include <memory>
#include <vector>

#include "storage/topic/delivery/outboxes.hpp"
#include "storage/topic/message/notification.hpp"

namespace canopy::topic {

class Round {
 public:
  Round(Topic& topic, Outboxes& outboxes, std::vector<Message> messages);

  // Signs ahead of time, while the previous round is still being stored.
  void prepare();
  // Calls `done`, which may destroy the round, when every copy is in a queue or a backlog.
  void run(Task done);

 private:
  struct Job {
    std::size_t bytes = 0;
    std::size_t sends = 0;  // that are under way
    bool stores = false;    // it has added to a backlog
  };
  using JobPtr = std::shared_ptr<Job>;
  using Selection = std::vector<Notification*>;

  void advance();
  bool lacks_key();
  void start_job();
  void finish_job(const Job& job);
  Selection select(const Subscription& subscription);
  bool accepts(const Subscription& subscription, Notification& notification);
  void send(const Subscription& subscription, Selection selection, const JobPtr& job);
  void settle(const Subscription& subscription, const Selection& selection,
              const std::vector<Attempt>& attempts, Job& job);
  queue::SendEntry content_for(const Subscription& subscription, Notification& notification);
  Delivery delivery_for(const Subscription& subscription, Notification& notification);
  void or_fail(const Task& step);

  Topic& topic_;
  Outboxes& outboxes_;
  EnvelopeStyle style_;
  std::vector<Notification> notifications_;
  bool has_confirmation_ = false;
  // The numbers of the subscriptions that remain; the last one is included.
  std::uint64_t next_subscription_ = UINT64_MAX;
  std::uint64_t last_subscription_ = 0;
  std::size_t running_jobs_ = 0;
  Task done_;
  Lifetime lifetime_;
};

}  // namespace canopy::topic
