#include "node/client/publisher.hpp"

#include "base/text.hpp"
#include "overlay/wire/key_header.hpp"
#include "overlay/wire/log_labels.hpp"
#include "overlay/wire/named_batch.hpp"

namespace canopy::client {
namespace {

// Less than ControlLimits::writes_max and write_bytes_max, so that the daemon keeps reading.
constexpr std::size_t batches_in_flight_max = 768;
constexpr std::size_t bytes_in_flight_max = std::size_t{24} << 20;
constexpr std::size_t lane_share = 3;
constexpr std::chrono::milliseconds stall_time{250};
constexpr std::chrono::milliseconds search_interval{10};
constexpr std::chrono::milliseconds anycast_wait_max{5000};
constexpr std::size_t broken_chains_max = 4096;
// The pauses between a client's attempts to reconnect grow with the outage, up to this limit.
constexpr Duration others_pause_max = std::chrono::seconds(1);
constexpr Duration others_rejoin_time = std::chrono::milliseconds(300);

RequestWindow lane_window(const Publication& terms) {
  if (terms.first_number != 0)
    return {batches_in_flight_max, batches_in_flight_max, bytes_in_flight_max};
  constexpr std::size_t batches = batches_in_flight_max / lane_share;
  constexpr std::size_t bytes = bytes_in_flight_max / lane_share;
  return {batches, batches, bytes / 2, bytes};
}

bool has_long_name(const Publication& terms) { return terms.group.name.size() > max_name_size; }

// Empty if the messages have their own.
std::string name_of(const Publication& terms, const wire::Batch& batch) {
  if (!terms.named || batch.count > 1) return terms.group.name;
  return std::string(wire::NamedEntry::parse(batch.body.view()).name);
}

}  // namespace

std::string_view key_in(const Headers& headers) {
  const auto found = std::ranges::find(headers, key_header, &Headers::value_type::first);
  return found == headers.end() ? std::string_view() : found->second;
}

Publisher::Publisher(Uplink& uplink, std::size_t bytes_max)
    : uplink_(uplink),
      bytes_max_(bytes_max),
      pipeline_({batches_in_flight_max, batches_in_flight_max, bytes_in_flight_max}) {}

void Publisher::publish(Publication terms, const wire::Batch& batch) {
  if (bytes_ >= bytes_max_) make_room();
  const std::uint64_t number = std::exchange(next_number_, next_number_ + batch.count);
  Open& open =
      open_.emplace_hint(open_.end(), number, Open{std::move(terms), batch.count, batch.count})
          ->second;
  if (closed_) return settle(number, batch.count, errc::shutting_down);
  if (bytes_ >= bytes_max_) return settle(number, batch.count, errc::queue_full);
  open.bytes = sizeof(Open) + batch.body.size();
  bytes_ += open.bytes;
  // The daemon lets a chain of anycasts wait for as long as its earlier messages are being taken.
  if (open.to_one && open.options.chain == 0) {
    const std::chrono::milliseconds within(control::to_ms(open.options.members_time));
    open.deadline = uplink_.now() + (within.count() == 0 ? anycast_wait_max : within);
    open.timer = uplink_.timers().at(open.deadline, [this, number] { expire(number); });
  }
  pipeline_.hold(number, batch);
  flush();
}

// The daemon ends those that are in flight.
void Publisher::expire(std::uint64_t number) {
  Open& open = open_.at(number);
  open.timer = uplink_.timers().after(std::chrono::seconds(1), [this, number] { expire(number); });
  withdraw(number, errc::timed_out);
}

// The search takes long, so one that has failed is not repeated at once.
void Publisher::make_room() {
  const MonoTime now = uplink_.now();
  if (now < next_search_at_) return;
  drop_cancelled();
  if (bytes_ >= bytes_max_) next_search_at_ = now + search_interval;
}

void Publisher::drop_cancelled() {
  std::vector<std::uint64_t> cancelled;
  for (const auto& [number, open] : open_)
    if (open.done->is_cancelled()) cancelled.push_back(number);
  for (const std::uint64_t number : cancelled) withdraw(number, errc::cancelled);
}

// Fails the messages of this batch that are not in flight.
void Publisher::withdraw(std::uint64_t number, error_code error) {
  const Open& open = open_.at(number);
  auto unsent = pipeline_.withdraw(number, open.count);
  if (const auto lane = lanes_.find(open.group.name); lane != lanes_.end())
    unsent.merge(lane->second.overtaken.withdraw(number, open.count));
  for (const auto& [first, batch] : unsent) settle(first, batch.count, error);
}

void Publisher::when_settled(std::function<void()> done) {
  is_settled() ? done() : barriers_.push({next_number_, std::move(done)});
}

void Publisher::flush() {
  while (!paused_ && uplink_.is_online() && pipeline_.has_waiting() &&
         pipeline_.window().has_room()) {
    const Open& open = find(pipeline_.first_waiting())->second;
    const auto [number, batch] = pipeline_.take_waiting(goes_singly(open));
    const auto lane = lanes_.find(name_of(open, batch));
    if (lane == lanes_.end() || lane->second.window.has_room()) {
      is_broken(number, open) ? settle(number, batch.count, errc::chain_broken)
                              : send_wanted(number, batch);
    } else if (!lane->first.empty() && open.options.chain == 0 && open.options.sender == 0 &&
               has_stalled(lane->second)) {
      lane->second.overtaken.hold(number, batch);
      overtaken_.insert(&lane->second);
    } else {
      return pipeline_.hold(number, batch);
    }
  }
}

// Around a stall, each message of a named batch has to take its own lane.
bool Publisher::goes_singly(const Open& open) {
  if (!open.named) return has_long_name(open);
  const auto shared = lanes_.find("");
  return !overtaken_.empty() || (shared != lanes_.end() && !shared->second.window.has_room() &&
                                 has_stalled(shared->second));
}

// For a full lane. If it has not, flush() runs again when it may have.
bool Publisher::has_stalled(const Lane& lane) {
  if (uplink_.now() >= lane.answered_at + stall_time) return true;
  if (std::exchange(watches_stall_, true)) return false;
  uplink_.timers().at(lane.answered_at + stall_time, [this] {
    watches_stall_ = false;
    flush();
  });
  return false;
}

void Publisher::restore_overtaken(Lane& lane) {
  overtaken_.erase(&lane);
  while (lane.overtaken.has_waiting()) {
    const auto [number, batch] = lane.overtaken.take_waiting(false);
    pipeline_.hold(number, batch);
  }
}

bool Publisher::is_broken(std::uint64_t number, const Open& open) const {
  const auto broken = broken_chains_.find(open.options.chain);
  return broken != broken_chains_.end() && number >= broken->second;
}

// Sends the messages before the first that was cancelled. Those after it take their turn again.
void Publisher::send_wanted(std::uint64_t number, const wire::Batch& batch) {
  const auto& [first, open] = *find(number);
  const std::uint32_t wanted =
      open.done->commit(static_cast<std::uint32_t>(number - first), batch.count);
  if (wanted == batch.count) return send(number, batch);
  if (wanted != 0) send(number, messages_of(batch, 0, wanted));
  if (const std::uint32_t next = wanted + 1; next != batch.count)
    pipeline_.hold(number + next, messages_of(batch, next, batch.count - next));
  settle(number + wanted, 1, errc::cancelled);
}

void Publisher::send(std::uint64_t number, const wire::Batch& batch) {
  const MonoTime now = uplink_.now();
  const Open& open = find(number)->second;
  const auto lane = lanes_.try_emplace(name_of(open, batch), Lane{lane_window(open), now}).first;
  const Sent sent{pipeline_.start(number, batch, now), lane,
                  lane->second.window.sent(batch.body.size(), now)};
  try {
    uplink_.connection().start(request_for(number, batch),
                               std::bind_front(&Publisher::on_answer, this, sent));
  } catch (const Failure&) {
    control::Failure failure;
    failure.set_error(static_cast<std::uint32_t>(errc::too_large));
    on_answer(sent, control::make_answer(failure), false);
  }
}

control::RequestEnvelope Publisher::request_for(std::uint64_t number, const wire::Batch& batch) {
  const auto& [first, open] = *find(number);
  const PublishOptions& options = open.options;
  control::RequestEnvelope request{{}, batch.body};
  control::Publish& out = has_long_name(open) ? *request.header.mutable_publish()
                                              : *request.header.mutable_publish_batch();
  out.mutable_group()->set_name(name_of(open, batch));
  out.mutable_group()->set_creator(open.group.creator);
  out.set_count(batch.count);
  out.set_named(open.named && batch.count > 1);
  if (open.named && batch.count == 1) {
    const std::size_t size = wire::NamedEntry::parse(batch.body.view()).content.size();
    request.body = batch.body.slice(batch.body.size() - size, size);
    out.set_key(std::string(key_in(request.content().headers)));
  }
  const bool needs_ack = options.require_storage || options.if_position;
  out.set_ack(
      static_cast<std::uint32_t>(needs_ack ? std::max(options.ack, Ack::root) : options.ack));
  if (options.if_position) out.set_if_position(*options.if_position);
  out.set_members_time_ms(control::to_ms(options.members_time));
  if (open.deadline != never && out.members_time_ms() != 0)
    out.set_members_time_ms(std::max(
        1U, control::to_ms(
                std::chrono::ceil<std::chrono::milliseconds>(open.deadline - uplink_.now()))));
  out.set_to_one(open.to_one);
  out.set_wait_for_member(open.wait_for_member);
  if (!options.token.empty()) out.set_token(options.token);
  if (!options.key.empty()) out.set_key(options.key);
  if (!options.only_queue_group.empty()) out.set_only_queue_group(options.only_queue_group);
  out.set_chain(options.chain);
  out.set_require_storage(options.require_storage);
  out.set_long_name(options.long_name);
  out.set_origin(options.origin);
  out.set_sender(options.sender);
  out.set_expects_reply(options.expects_reply);
  out.set_unhurried(options.unhurried);
  if (open.first_number != 0 && !open.to_one) {
    out.set_id(options.id);
    out.set_first_number(open.first_number + (number - first));
  }
  if (open.ids.empty()) return request;
  if (batch.count == 1) {
    out.set_id(open.ids[number - first]);
    return request;
  }
  wire::LogLabels labels;
  for (std::uint32_t i = 0; i < batch.count; ++i)
    labels.set_id(i, wire::hash_publish_id(open.ids[number - first + i]));
  out.set_id_hashes(std::move(labels.ids));
  return request;
}

void Publisher::on_answer(const Sent& sent, const control::AnswerEnvelope& answer, bool more) {
  const auto retries = [this](const PublishOutcome& outcome) {
    if (!outcome.failure) return false;
    if (!uplink_.note_shutdown(*outcome.failure))
      return uplink_.is_leaving() && is(*outcome.failure, errc::chain_broken);
    if (!outcome.failure->not_started()) note_unconfirmed(outcome.number, outcome.count);
    return true;
  };
  const MonoTime now = uplink_.now();
  pipeline_.on_answer(sent.flight, answer.header, more, now, retries,
                      std::bind_front(&Publisher::on_outcome, this));
  if (more) return;
  Lane& lane = sent.lane->second;
  lane.answered_at = now;
  lane.window.answered(sent.of_lane, lane.answered_at);
  restore_overtaken(lane);
  if (lane.window.in_flight() == 0) lanes_.erase(sent.lane);
}

void Publisher::note_unconfirmed(std::uint64_t number, std::uint32_t count) {
  const auto& [first, open] = *find(number);
  open.done->on_unconfirmed(static_cast<std::uint32_t>(number - first), count);
}

void Publisher::on_outcome(const PublishOutcome& outcome) {
  const auto& [number, count, published, failure] = outcome;
  PublishResult first = value_of(published);
  if (failure) first.retry_after = std::chrono::milliseconds(failure->retry_after_ms());
  settle(number, count, failure ? error_of(*failure) : error_code(), std::move(first));
}

void Publisher::settle(std::uint64_t number, std::uint32_t count, error_code error,
                       PublishResult first) {
  const auto found = find(number);
  Open& open = found->second;
  if (error && !open.to_one) break_chain(open.options.chain, number);
  open.done->report(
      {static_cast<std::uint32_t>(number - found->first), count, error, std::move(first)});
  open.unsettled -= count;
  if (open.unsettled != 0) return;
  uplink_.timers().cancel(open.timer);
  bytes_ -= open.bytes;
  open_.erase(found);
  while (!barriers_.empty() && (is_settled() || barriers_.front().first <= open_.begin()->first))
    barriers_.pop().second();
}

void Publisher::break_chain(std::uint64_t chain, std::uint64_t number) {
  if (chain == 0) return;
  const auto [entry, is_new] = broken_chains_.emplace(chain, number);
  entry->second = std::min(entry->second, number);
  if (is_new) broken_order_.push(chain);
  if (broken_order_.size() > broken_chains_max) broken_chains_.erase(broken_order_.pop());
}

void Publisher::on_offline() {
  paused_ = true;
  pipeline_.on_disconnected(std::bind_front(&Publisher::note_unconfirmed, this));
  offline_since_ = std::min(offline_since_, uplink_.now());
  for (auto& [name, lane] : lanes_) restore_overtaken(lane);
  lanes_.clear();
}

void Publisher::resume() {
  if (offline_since_ != never) {
    const MonoTime now = uplink_.now();
    const Duration outage = now - std::exchange(offline_since_, never);
    resumes_at_ = now + std::min(2 * outage, others_pause_max) + others_rejoin_time;
    uplink_.timers().at(resumes_at_, [this, due = resumes_at_] {
      if (due != resumes_at_ || offline_since_ != never) return;
      resumes_at_ = {};
      resume();
    });
  }
  paused_ = resumes_at_ != MonoTime();
  flush();
}

void Publisher::fail_all(error_code error) {
  while (pipeline_.has_waiting()) {
    const auto [number, batch] = pipeline_.take_waiting(false);
    settle(number, batch.count, error);
  }
}

}  // namespace canopy::client
