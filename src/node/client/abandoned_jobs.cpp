#include "node/client/abandoned_jobs.hpp"

#include "io/log.hpp"

namespace canopy::client {

void note_lost_jobs(JobReport* tally, const std::string& group, std::uint64_t count) {
  if (tally)
    tally->lost += count;
  else if (count != 0)
    log::warn("{}: {} jobs were lost, because no other worker could take over", group, count);
}

AbandonedJobs::~AbandonedJobs() { note_lost_jobs(tally.get(), group, std::min(count.load(), own)); }

void pass_on(Publisher& publisher, const JoinOptions& member, std::shared_ptr<JobReport> tally,
             const std::vector<FeedQueue::Delivery>& jobs, std::uint64_t count) {
  const auto logger = std::make_shared<AbandonedJobs>(std::move(tally));
  for (const FeedQueue::Delivery& run : jobs) {
    for (const Event& event : node::events_of(Message(std::get<Message>(run.event)), run.count)) {
      if (count-- == 0) return;
      const auto& job = std::get<Message>(event);
      PublishOptions options{.token = member.token, .only_queue_group = member.queue_group};
      options.key = key_in(job.headers);
      ++logger->count;  // until a member has it
      logger->group = job.group.name;
      publisher.publish(
          {job.group, std::move(options), job.anycast, false, logger},
          {wire::encode_content(job.headers, job.payload.view(), job.payload.size()).value(), 1});
    }
  }
}

}  // namespace canopy::client
