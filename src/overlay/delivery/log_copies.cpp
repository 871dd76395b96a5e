#include "overlay/delivery/log_copies.hpp"

#include <canopy/error.hpp>

namespace canopy::delivery {

LogCopies::Queue& LogCopies::queue_of(const interest::Entry& filter) {
  if (latest_.first && latest_.first->log() == filter.log() &&
      &latest_.first->targets() == &filter.targets())
    return *latest_.second;
  Queue& queue = queues_[{filter.targets().name().creator, filter.log()}];
  queue.token_key = filter.token_key();
  latest_ = {&filter, &queue};
  return queue;
}

void LogCopies::add(channel::PendingBatch& pending, std::uint32_t item,
                    const interest::Matches& matches) {
  const std::string_view name = pending.items[item].entry.name;
  if (interest::is_inbox(name)) return;
  for (const interest::Targets* targets : matches) {
    for (const interest::Entry* filter : targets->logs()) {
      if (filter->log() == name) continue;  // The copy for the name's own group is stored anyway.
      std::deque<Waiting>& waiting = queue_of(*filter).waiting;
      if (waiting.empty() || waiting.back().pending != &pending) waiting.push_back({&pending});
      Indices& items = waiting.back().items;
      // Another subject of this log, or another owner's copy of this one, may have matched already.
      if (!items.empty() && items.back() == item) continue;
      items.push_back(item);
      pending.has_logs = true;
      ++pending.items[item].copies;
    }
  }
}

void LogCopies::flush() {
  latest_ = {};
  for (auto next = queues_.begin(); next != queues_.end();) {
    auto& [key, queue] = *next;
    while (!queue.waiting.empty()) {
      Waiting& first = queue.waiting.front();
      if (first.pending->items[first.items[first.next]].verdict ==
          channel::PendingBatch::Verdict::awaited)
        break;
      send_next({key.second, key.first}, queue.token_key, first);
      if (first.next == first.items.size()) queue.waiting.pop_front();
    }
    next = queue.waiting.empty() ? queues_.erase(next) : std::next(next);
  }
}

// Sends at most one batch.
void LogCopies::send_next(const wire::GroupName& log, const std::string& token_key,
                          Waiting& waiting) {
  channel::PendingBatch& pending = *waiting.pending;
  const wire::LogLabels* given = pending.terms.labels.get();
  const bool is_series = given && given->first_number != 0;
  const bool is_broken = host_.scribe.is_broken(pending.terms.chain);
  wire::BatchWriter writer;
  wire::LogLabels labels;
  Indices sent;
  for (; waiting.next < waiting.items.size(); ++waiting.next) {
    const std::uint32_t index = waiting.items[waiting.next];
    const channel::PendingBatch::Item& item = pending.items[index];
    if (item.verdict == channel::PendingBatch::Verdict::awaited) break;
    if (is_broken || item.verdict != channel::PendingBatch::Verdict::allowed ||
        !pending.admits(index, token_key)) {
      pending.finish(index, is_broken ? errc::chain_broken : errc::no_such_group, false);
      pending.touch(touched_);
      continue;
    }
    if (!writer.has_room_for(item.entry.content.size() + labels.names.size()) ||
        (is_series && !sent.empty() && index != sent.back() + 1))
      break;
    if (is_series && sent.empty()) labels = given->slice(index, 1);
    if (given && !is_series) labels.set_id(writer.count(), wire::id_at(given->ids, index));
    labels.add_name(item.entry.name);
    writer.append_encoded(item.entry.content);
    sent.push_back(index);
  }
  if (sent.empty()) return;
  if (given) labels.condition = given->condition;
  // This publish is no part of the chain, because a log that has just been deleted would break it.
  const scribe::PublishTerms terms{
      .key = pending.terms.key,
      .count = writer.count(),
      .on_wait = pending.terms.on_wait,
      .in_filters = true,
      .labels = std::make_shared<const wire::LogLabels>(std::move(labels))};
  host_.scribe.publish(
      log, wire::AckMode::root, writer.finish().body,
      [this, &pending, name = log.name, sent = std::move(sent)](scribe::PublishOutcome outcome) {
        outcome.stored_in = name;
        completed(pending, sent, std::move(outcome));
      },
      terms);
}

// The outcome that a publisher gets for a message is that of its own group if that has stored it,
// and otherwise that of the first log in the order of their names.
void LogCopies::completed(channel::PendingBatch& pending, const Indices& items,
                          scribe::PublishOutcome outcome) {
  auto error = static_cast<errc>(outcome.error.value());
  if (outcome.persisted)
    on_stored_(pending, std::span(items).subspan(outcome.offset, outcome.count), outcome);
  // Success without storage means that the log has been replaced by a group of another mode.
  if (error == errc{} && !outcome.persisted) error = errc::no_such_group;
  if (pending.ack == wire::AckMode::none) error = errc::no_such_group;
  for (std::uint32_t offset = 0; offset < outcome.count; ++offset) {
    const std::uint32_t index = items[outcome.offset + offset];
    channel::PendingBatch::Item& item = pending.items[index];
    // A failure describes the message too, because its error may have a cause.
    const bool describes = item.error == errc{} && error != errc::no_such_group &&
                           (error != errc{} || !pending.is_persisted(item) ||
                            outcome.stored_in < pending.outcomes[item.outcome].stored_in);
    if (describes) {
      item.outcome = static_cast<std::uint32_t>(pending.outcomes.size());
      item.offset = offset;
    }
    pending.finish(index, error, error == errc{});
  }
  pending.outcomes.push_back(std::move(outcome));
  pending.touch(touched_);
  after_completion_();
}

}  // namespace canopy::delivery
