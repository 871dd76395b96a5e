#include "c_api/held_jobs.hpp"

#include "node/client/publisher.hpp"
#include "overlay/interest/index.hpp"

namespace canopy::c_api {
namespace {

constexpr std::size_t held_jobs_max = 65'536;

}  // namespace

HeldJobs::HeldJobs(detail::SubscriptionReader& queue)
    : queue_(queue), feed_(dynamic_cast<client::FeedQueue*>(&queue)) {
  if (feed_ != nullptr) feed_->set_confirmation(client::FeedQueue::Confirmation::singly);
}

void HeldJobs::require_room() const {
  if (jobs_.size() >= held_jobs_max)
    throw CallError(CANOPY_QUEUE_FULL, "too many jobs are unconfirmed");
}

void HeldJobs::add(EventBatch& batch) {
  const bool shares = !queue_.options().queue_group.empty();
  batch.number_messages([&](const Message& message) -> std::uint64_t {
    const bool is_job = message.anycast ? !message.request : shares;
    return is_job ? jobs_.emplace(++last_number_, message).first->first : 0;
  });
}

void HeldJobs::require_number(std::uint64_t number) const {
  if (number > last_number_) throw CallError(CANOPY_INVALID, "no job has had this number");
}

void HeldJobs::confirm(std::uint64_t number) {
  if (jobs_.erase(number) != 0 && feed_ != nullptr) feed_->confirm(number);
}

void HeldJobs::leave(std::span<const std::uint64_t> finished) {
  for (const std::uint64_t number : finished) jobs_.erase(number);
  if (feed_ != nullptr) feed_->abandon(std::exchange(jobs_, {}));
  queue_.leave();
  detail::SubscriptionReader::Handback work;
  for (auto& [number, job] : std::exchange(jobs_, {})) {
    const auto keys = std::make_shared<std::vector<std::uint64_t>>(
        1, interest::hash_key(client::key_in(job.headers)));
    work.runs.push_back({std::move(job), 1, {}, keys});
  }
  queue_.hand_back(std::move(work));
}

}  // namespace canopy::c_api
