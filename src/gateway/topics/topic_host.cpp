#include "gateway/topics/topic_host.hpp"

#include <boost/asio/steady_timer.hpp>

#include "base/text/excerpt.hpp"
#include "gateway/bridges/topic_groups.hpp"
#include "io/entropy.hpp"
#include "io/handoff.hpp"
#include "io/log.hpp"
#include "storage/partition/partition_clock.hpp"

namespace canopy::node {

namespace {

std::shared_ptr<gateway::Call> call_on(std::shared_ptr<Mailbox> inbox, topic::OnOutcome done) {
  return gateway::make_call(Handoff<queue::Outcome>(
      std::move(inbox), std::move(done), queue::Error{queue::ErrorCode::service_unavailable, {}}));
}

}  // namespace

void TopicHost::start() {
  lifetime_.emplace();
  service_.emplace(*this, resources_.config);
}

bool TopicHost::wind_down() { return service_->stop_deliveries() && writes_ == 0; }

void TopicHost::stop() {
  service_.reset();
  lifetime_.reset();
  asks_.clear();
}

void TopicHost::detach() {
  const std::lock_guard lock(local_mutex_);
  local_ = nullptr;
}

void TopicHost::call(queue::Caller caller, const queue::ExtensionCall& request,
                     topic::OnOutcome done) {
  if (service_) service_->call(std::move(caller), request, std::move(done));
}

queue::Millis TopicHost::now() { return clock_->now().time_since_epoch().count(); }

queue::Millis TopicHost::age(queue::Millis then) { return clock_->age(then); }

std::uint64_t TopicHost::entropy() { return system_entropy(); }

void TopicHost::after(queue::Millis delay, topic::Task task) {
  topic::Task guarded = lifetime_->guard(std::move(task));
  if (delay <= 0) return boost::asio::post(resources_.loop, std::move(guarded));
  const auto timer = std::make_shared<boost::asio::steady_timer>(resources_.loop,
                                                                 std::chrono::milliseconds(delay));
  timer->async_wait(
      [timer, guarded = std::move(guarded)](boost::system::error_code) { guarded(); });
}

void TopicHost::call_local(const queue::AccountId& account, queue::Action action,
                           topic::OnOutcome done) {
  const std::size_t writes = holds_alternative<queue::WriteRecords>(action) ? 1 : 0;
  writes_ += writes;
  auto call =
      call_on(resources_.inbox,
              lifetime_->guard([this, writes, done = std::move(done)](queue::Outcome outcome) {
                writes_ -= writes;
                done(std::move(outcome));
              }));
  const std::lock_guard lock(local_mutex_);
  if (local_ != nullptr)
    local_->call(queue::Caller::local_root(account), std::move(action), std::move(call));
}

std::string TopicHost::storage_problem() {
  const std::lock_guard lock(local_mutex_);
  return local_ == nullptr ? "the partition is moving to another gateway" : local_->problem();
}

void TopicHost::call_gateway(queue::Caller caller, queue::Action action, topic::OnOutcome done) {
  asks_.push_back({std::move(caller), std::move(action),
                   call_on(resources_.inbox, lifetime_->guard(std::move(done)))});
  if (asks_.size() > 1) return;
  after(0, [this] {
    resources_.queues.call_all(asks_);
    asks_.clear();
  });
}

void TopicHost::post(topic::HttpPost request, topic::OnAttempt done) {
  if (!resources_.http) resources_.http.emplace(resources_.http_options);
  const auto handoff = std::make_shared<Handoff<topic::Attempt>>(
      resources_.inbox, lifetime_->guard(std::move(done)), topic::Attempt{topic::Attempt::retry});
  resources_.http->post(std::move(request),
                        [handoff](const topic::Attempt& attempt) { (*handoff)(attempt); });
}

void TopicHost::publish(topic::GroupBatch batch, topic::OnAttempts done) {
  using Attempts = std::vector<topic::Attempt>;
  const auto handoff = std::make_shared<Handoff<Attempts>>(
      resources_.inbox, lifetime_->guard(std::move(done)),
      Attempts(batch.deliveries.size(), {topic::Attempt::retry}));
  if (resources_.node)
    publish_to_group(*resources_.node, resources_.cluster, std::move(batch),
                     [handoff](const Attempts& attempts) { (*handoff)(attempts); });
}

std::string TopicHost::full_group_name(const std::string& group) {
  const GroupName name = GroupName::parse(group);
  return name.name + '@' + (name.creator.empty() ? resources_.cluster : name.creator);
}

void TopicHost::warn(const std::string& text) {
  constexpr std::size_t line_bytes_max = 1'024;
  if (resources_.log.allow()) log::warn("topics: {}", printable_excerpt(text, line_bytes_max));
}

void TopicHost::count(topic::Count what, std::uint64_t amount) {
  resources_.counts.at(static_cast<std::size_t>(what)).fetch_add(amount, std::memory_order_relaxed);
}

}  // namespace canopy::node
