// The jobs that a subscription with the option "confirm" has received and not yet confirmed. They
// are numbered from 1 in the order of receiving. Not thread-safe.
#pragma once

#include <span>

#include "c_api/events.hpp"
#include "node/client/feed_queue.hpp"

namespace canopy::c_api {

class HeldJobs {
 public:
  // Nothing must have been received from the queue yet.
  explicit HeldJobs(detail::SubscriptionReader& queue);

  // Throws while 65,536 jobs are unconfirmed.
  void require_room() const;
  // Writes each job's number into its event.
  void add(EventBatch& batch);
  void require_number(std::uint64_t number) const;
  void confirm(std::uint64_t number);
  // Leaves the group, and gives all but the finished jobs to its other members.
  void leave(std::span<const std::uint64_t> finished = {});

 private:
  detail::SubscriptionReader& queue_;
  client::FeedQueue* const feed_;  // the same queue, or null on a peer
  client::FeedQueue::NumberedJobs jobs_;
  std::uint64_t last_number_ = 0;
};

}  // namespace canopy::c_api
