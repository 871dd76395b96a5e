// Publishes the jobs again that a subscriber has left behind, and of which no daemon has a copy.
#pragma once

#include <atomic>

#include "node/client/feed_queue.hpp"
#include "node/client/publisher.hpp"

namespace canopy::client {

// Logs the jobs that no other member has taken when it is destroyed. It may outlive the node.
struct AbandonedJobs final : node::BatchObserver {
  AbandonedJobs() = default;
  AbandonedJobs(const AbandonedJobs&) = delete;
  AbandonedJobs& operator=(const AbandonedJobs&) = delete;
  ~AbandonedJobs() override;
  void report(node::BatchOutcome&& outcome) override {
    if (!outcome.error && !outcome.first.no_subscribers) count -= outcome.count;
  }

  std::string group;
  std::atomic<std::uint64_t> count = 0;
  std::uint64_t own = UINT64_MAX;  // a daemon has copies of all but this many
};

// Sends the first `count` of them to other members, and logs those that nobody takes.
void pass_on(Publisher& publisher, const JoinOptions& member,
             const std::vector<FeedQueue::Delivery>& jobs, std::uint64_t count);

}  // namespace canopy::client
