#include "overlay/peer/subscriptions/work_returns.hpp"

#include <fmt/format.h>

#include "overlay/peer/common/values.hpp"
#include "overlay/peer/subscriptions/message_run.hpp"
#include "overlay/wire/named_batch.hpp"

namespace canopy::node {
namespace {

std::string discarded_text(const std::string& group, const std::string& queue, std::uint64_t count,
                           errc reason) {
  std::string why = make_error_code(reason).message();
  if (reason == errc::no_such_group || reason == errc::no_member) why = "there is no other member";
  if (reason == errc::shutting_down) why = "no other member took them before its peer stopped";
  if (reason == errc::limit) why = "a rate limit, or the limit for work that waits, was reached";
  return fmt::format("group '{}'{}: discarded {} messages that a worker had not processed: {}",
                     group, queue.empty() ? "" : ", queue group '" + queue + "'", count, why);
}

// With `named`, each message becomes a named entry that has its key's hash in place of its number.
std::vector<wire::Batch> encode_work(const std::vector<WorkReturns::State::Delivery>& runs,
                                     bool named) {
  std::vector<wire::Batch> batches;
  wire::BatchWriter writer;
  std::vector<Event> events;
  for (const auto& run : runs) {
    events.clear();
    Message rest = std::get<Message>(run.event);
    if (run.count == 1)
      events.emplace_back(std::move(rest));
    else
      take_from_run(rest, run.count, run.count, &events);
    for (std::size_t index = 0; index < events.size(); ++index) {
      const Message& message = std::get<Message>(events[index]);
      const std::string_view payload = message.payload.view();
      const std::size_t size = wire::encoded_size(message.headers, payload, payload.size()).value();
      const std::uint64_t key = run.keys ? (*run.keys)[run.keys->size() - run.count + index] : 0;
      const wire::NamedEntry entry{key, message.group.name, {}};
      if (!writer.has_room_for(entry.size() + size)) batches.push_back(writer.finish());
      if (named) {
        wire::write_content(entry.append_to(writer, size), message.headers, payload);
      } else {
        wire::write_content(writer.append(size), message.headers, payload);
      }
    }
  }
  batches.push_back(writer.finish());
  return batches;
}

}  // namespace

WorkReturns::WorkReturns(delivery::Handbacks& handbacks, peer::Host& host)
    : handbacks_(handbacks), host_(host) {
  handbacks_.on_discarded([this](const auto& to, std::uint64_t count, errc reason) {
    if (log_.allow(host_.now())) host_.warn(discarded_text(to.name.name, to.queue, count, reason));
  });
}

void WorkReturns::watch(const std::shared_ptr<State>& subscription) {
  if (!subscription->accepts_anycast()) return;
  if (departing_) subscription->withdraw_work();
  if (subscriptions_.size() >= sweep_at_) {
    constexpr std::size_t sweep_size_min = 64;
    std::erase_if(subscriptions_, [](const auto& weak) { return weak.expired(); });
    sweep_at_ = 2 * subscriptions_.size() + sweep_size_min;
  }
  subscriptions_.push_back(subscription);
  subscription->on_hand_back([this, host = host_.handle(), closed = closed_](
                                 std::shared_ptr<State> from, State::Handback work) {
    if (!*closed) {
      host->post_always(
          [this, from = std::move(from), work = std::move(work)] { add(*from, work); });
      return;
    }
    // This object may be gone, so the rest must not use it.
    std::uint64_t count = 0;
    for (const State::Delivery& run : work.runs) count += run.count;
    count -= work.keepable;
    if (count != 0)
      host->warn(discarded_text(from->group().name, from->options().queue_group, count,
                                errc::shutting_down));
    if (work.done) work.done({0, count, work.keepable != 0});
  });
}

void WorkReturns::add(const State& subscription, const State::Handback& work) {
  const GroupName& group = subscription.group();
  const JoinOptions& options = subscription.options();
  delivery::Handbacks::Report report = [done = work.done](const auto& outcome) {
    if (done) done({outcome.passed_on, outcome.discarded, outcome.kept});
  };
  // A daemon's client that has vanished needs no outcome, so its jobs can wait for a replacement.
  // NATS clients, whose subscriptions share an order, expect no jobs from before they subscribed.
  const bool is_client = options.shared_room || subscription.returns;
  if (!work.done && is_client && !subscription.order() && subscription.keeps_jobs())
    report = nullptr;
  handbacks_.add({{group.name, group.creator}, options.queue_group, token_key(options.token)},
                 encode_work(work.runs, !options.queue_group.empty()), work.keepable,
                 std::move(report));
}

void WorkReturns::depart(Duration time_max, std::function<void()> done) {
  departing_ = true;
  for (const auto& weak : subscriptions_)
    if (const auto subscription = weak.lock()) subscription->offer_work([] {});
  // offer_work() has posted the work to the mailbox, so Handbacks has all of it when this task
  // runs.
  host_.handle()->post_always([this, time_max, done = std::move(done)] {
    if (!*closed_) handbacks_.depart(time_max, done);
  });
}

void WorkReturns::close() {
  *closed_ = true;
  handbacks_.close();
}

}  // namespace canopy::node
