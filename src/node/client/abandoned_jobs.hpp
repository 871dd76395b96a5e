// Publishes the jobs again that a subscriber has left behind, and of which no daemon has a copy.
#pragma once

#include <atomic>

#include "node/client/feed_queue.hpp"
#include "node/client/publisher.hpp"
#include "node/client/subscriber_terms.hpp"

namespace canopy::client {

// Counts the jobs in `tally`, or else logs them.
void note_lost_jobs(JobReport* tally, const std::string& group, std::uint64_t count);

// Notes the jobs that no other member has taken when it is destroyed. It may outlive the node.
struct AbandonedJobs final : node::BatchObserver {
  explicit AbandonedJobs(std::shared_ptr<JobReport> counts) : tally(std::move(counts)) {}
  AbandonedJobs(const AbandonedJobs&) = delete;
  AbandonedJobs& operator=(const AbandonedJobs&) = delete;
  ~AbandonedJobs() override;
  void report(node::BatchOutcome&& outcome) override {
    if (outcome.error || outcome.first.no_subscribers) return;
    count -= outcome.count;
    if (tally) tally->passed_on += outcome.count;
  }

  const std::shared_ptr<JobReport> tally;  // may be null
  std::string group;
  std::atomic<std::uint64_t> count = 0;
  std::uint64_t own = UINT64_MAX;  // a daemon has copies of all but this many
};

// Sends the first `count` of them to other members, and notes those that nobody takes.
void pass_on(Publisher& publisher, const JoinOptions& member, std::shared_ptr<JobReport> tally,
             const std::vector<FeedQueue::Delivery>& jobs, std::uint64_t count);

}  // namespace canopy::client
