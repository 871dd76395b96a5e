#include "overlay/pattern/log_copies.hpp"

#include <canopy/error.hpp>

namespace canopy::pattern {

LogCopies::Line& LogCopies::line_of(const Filter& filter) {
  if (latest_.first == &filter) return *latest_.second;
  Line& line = lines_[{filter.name.creator, filter.log}];
  line.token_key = filter.token_key;
  latest_ = {&filter, &line};
  return line;
}

void LogCopies::add(Job& job, std::uint32_t item, const Matches& matches) {
  const std::string_view name = job.items[item].entry.name;
  if (is_inbox(name)) return;
  for (const Targets* targets : matches) {
    for (const Filter* filter : targets->logs) {
      if (filter->log == name) continue;  // the group stores it anyway
      std::deque<Waiting>& waiting = line_of(*filter).waiting;
      if (waiting.empty() || waiting.back().job != &job) waiting.push_back({&job});
      Indices& items = waiting.back().items;
      if (!items.empty() && items.back() == item) continue;  // two of its subjects match
      items.push_back(item);
      ++job.items[item].copies;
    }
  }
}

void LogCopies::flush() {
  latest_ = {};
  for (auto next = lines_.begin(); next != lines_.end();) {
    auto& [key, line] = *next;
    while (!line.waiting.empty()) {
      Waiting& first = line.waiting.front();
      if (first.job->items[first.items[first.next]].verdict == Job::Verdict::awaited) break;
      send_next({key.second, key.first}, line.token_key, first);
      if (first.next == first.items.size()) line.waiting.pop_front();
    }
    next = line.waiting.empty() ? lines_.erase(next) : std::next(next);
  }
}

// Sends at most one batch.
void LogCopies::send_next(const wire::GroupName& log, const std::string& token_key,
                          Waiting& waiting) {
  Job& job = *waiting.job;
  const wire::LogLabels* given = job.terms.labels.get();
  const bool is_series = given && given->first_number != 0;
  const bool is_broken = host_.scribe.is_broken(job.terms.chain);
  wire::BatchWriter writer;
  wire::LogLabels labels;
  Indices sent;
  for (; waiting.next < waiting.items.size(); ++waiting.next) {
    const std::uint32_t index = waiting.items[waiting.next];
    const Job::Item& item = job.items[index];
    if (item.verdict == Job::Verdict::awaited) break;
    if (is_broken || item.verdict == Job::Verdict::refused || !job.admits(index, token_key)) {
      job.finish(index, is_broken ? errc::chain_broken : errc::no_such_group, false);
      job.touch(touched_);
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
  // It is no part of the chain, which a log that has just been deleted would break.
  const scribe::PublishTerms terms{
      .key = job.terms.key,
      .count = writer.count(),
      .on_wait = job.terms.on_wait,
      .in_filters = true,
      .labels = std::make_shared<const wire::LogLabels>(std::move(labels))};
  host_.scribe.publish(
      log, wire::AckMode::root, writer.finish().body,
      [this, &job, name = log.name, sent = std::move(sent)](scribe::PublishOutcome outcome) {
        outcome.stored_in = name;
        completed(job, sent, std::move(outcome));
      },
      terms);
}

// A message is described by its own group if that has stored it, and else by the first log by name.
void LogCopies::completed(Job& job, const Indices& items, scribe::PublishOutcome outcome) {
  auto error = static_cast<errc>(outcome.error.value());
  // The log has been replaced by a group of another mode.
  if (error == errc{} && !outcome.persisted) error = errc::no_such_group;
  if (job.ack == wire::AckMode::none) error = errc::no_such_group;
  for (std::uint32_t offset = 0; offset < outcome.count; ++offset) {
    const std::uint32_t index = items[outcome.offset + offset];
    Job::Item& item = job.items[index];
    // A failure describes the message too, because its error may have a cause.
    const bool describes = item.error == errc{} && error != errc::no_such_group &&
                           (error != errc{} || !job.is_persisted(item) ||
                            outcome.stored_in < job.outcomes[item.outcome].stored_in);
    if (describes) {
      item.outcome = static_cast<std::uint32_t>(job.outcomes.size());
      item.offset = offset;
    }
    job.finish(index, error, error == errc{});
  }
  job.outcomes.push_back(std::move(outcome));
  job.touch(touched_);
  after_completion_();
}

}  // namespace canopy::pattern
