#include "storage/queue/handlers/survey.hpp"

#include <algorithm>
#include <limits>
#include <map>
#include <set>

#include "base/codec/archive.hpp"
#include "storage/queue/api/arn.hpp"
#include "storage/queue/api/shard_name.hpp"
#include "storage/queue/format/keys.hpp"
#include "storage/queue/format/message_record.hpp"
#include "storage/queue/state/state.hpp"

namespace canopy::queue {
namespace {

// Message groups that one survey inspects, divided among its queues.
constexpr std::size_t survey_groups_max = 4'000;
// Records of each table that one survey reads to find the idle queues that need attention.
constexpr std::size_t survey_scan_max = 10'000;
constexpr std::uint64_t stuck_age_ms = 600'000;

Millis oldest_sent_time(const State& state, Queue& queue, std::size_t groups_max) {
  Millis oldest = state.now;
  if (queue.counters.messages == 0) return oldest;
  if (queue.fifo()) {
    for (const auto& head : queue.fifo_messages->heads(state.reader, {}, groups_max))
      oldest = std::min(oldest, head.sent);
    return oldest;
  }
  const std::string end = keys::after(keys::of(keys::message, queue.number()));
  Position from = queue.head();
  for (std::size_t lanes = 0; lanes < groups_max; ++lanes) {
    const auto cursor = state.reader.range(keys::of(keys::message, queue.number(), from), end);
    check(*cursor);
    if (!cursor->valid()) break;
    if (const auto times = times_of(cursor->value())) oldest = std::min(oldest, times->sent);
    const std::uint64_t lane = keys::position_of(cursor->key()).lane;
    if (lane == std::numeric_limits<std::uint64_t>::max()) break;
    from = {lane + 1, 0, 0};
  }
  return oldest;
}

std::uint64_t activity_of(Queue& queue, Millis now) {
  return queue.activity.update(queue.sent + queue.received + queue.deleted, now);
}

// Adds the busiest queues that `queues` lacks. Only a loaded queue can have been busy.
void add_busy_queues(State& state, std::string_view prefix, std::vector<Queue*>& queues) {
  using Ranked = std::pair<std::uint64_t, Queue*>;
  std::set<QueueNumber> listed;
  for (const Queue* queue : queues) listed.insert(queue->number());
  std::vector<Ranked> busy;
  state.catalogue.for_each_loaded([&](Queue& queue) {
    const std::uint64_t activity = activity_of(queue, state.now);
    const QueueName& name = queue.definition.name;
    if (activity != 0 && !is_hidden(name) && unsharded(name).name.starts_with(prefix) &&
        !listed.contains(queue.number()))
      busy.emplace_back(activity, &queue);
  });
  keep_largest(busy, survey_queues_max, &Ranked::first);
  for (const Ranked& ranked : busy) queues.push_back(ranked.second);
}

// Adds the queues that `queues` lacks and whose record in the table is notable.
template <class IsNotable>
void add_notable_queues(State& state, keys::Table table, std::string_view prefix,
                        std::vector<Queue*>& queues, IsNotable is_notable) {
  std::set<QueueNumber> listed;
  for (const Queue* queue : queues) listed.insert(queue->number());
  const auto cursor = state.reader.range(keys::of(table), keys::after(keys::of(table)));
  std::size_t loaded = 0;
  for (std::size_t read = 0;
       cursor->valid() && read < survey_scan_max && loaded < survey_queues_max;
       ++read, cursor->next()) {
    const QueueNumber number = keys::last_number_of(cursor->key());
    if (listed.contains(number) || !is_notable(cursor->value())) continue;
    ++loaded;
    Queue* queue = state.find(number);
    if (queue != nullptr && !is_hidden(queue->definition.name) &&
        unsharded(queue->definition.name).name.starts_with(prefix))
      queues.push_back(queue);
  }
  check(*cursor);
}

bool counts_messages(std::string_view record) {
  const auto counters = decode_counters(record);
  return counters && counters->messages != 0;
}

bool defines_redrive(std::string_view record) {
  const auto definition = decode_definition(record);
  return definition && definition->attributes.contains("RedrivePolicy");
}

// Alerts need the stuck queues and the dead letters, which are idle. A queue is known to hold dead
// letters only through one of its sources.
void keep_most_notable(std::vector<QueueSummary>& queues) {
  if (queues.size() <= survey_queues_max) return;
  std::map<std::string, const QueueSummary*> sources;
  for (const QueueSummary& queue : queues) sources.emplace(queue.dead_letter_arn, &queue);
  std::set<QueueName> alarming;
  for (const QueueSummary& queue : queues) {
    if (queue.oldest_age_ms >= stuck_age_ms) alarming.insert(queue.name);
    const auto source = sources.find(arn_of(queue.name));
    if (queue.visible != 0 && source != sources.end())
      alarming.insert({queue.name, source->second->name});
  }
  keep_largest(queues, survey_queues_max, [&alarming](const QueueSummary& queue) {
    return std::tuple(alarming.contains(queue.name), queue.activity,
                      queue.visible + queue.in_flight + queue.delayed);
  });
}

std::vector<QueueSummary> with_shards_summed(const std::vector<QueueSummary>& sorted) {
  std::vector<QueueSummary> queues;
  for (const QueueSummary& shard : sorted) {
    if (queues.empty() || queues.back().name != shard.name) {
      queues.push_back(shard);
      continue;
    }
    QueueSummary& sum = queues.back();
    sum.visible += shard.visible;
    sum.in_flight += shard.in_flight;
    sum.delayed += shard.delayed;
    sum.sent += shard.sent;
    sum.received += shard.received;
    sum.deleted += shard.deleted;
    sum.activity += shard.activity;
    sum.oldest_age_ms = std::max(sum.oldest_age_ms, shard.oldest_age_ms);
  }
  return queues;
}

}  // namespace

Outcome survey_queues(State& state, std::string_view prefix) {
  const std::string first = keys::of(keys::name);
  auto cursor = state.reader.range(first, keys::after(first));
  // One queue more than the limit tells the reader that the survey is incomplete.
  std::vector<Queue*> queues;
  while (cursor->valid() && queues.size() <= survey_queues_max) {
    const QueueName name = keys::queue_name_of(cursor->key());
    const bool matches = unsharded(name).name.starts_with(prefix);
    // The names of shards start with a digit, so only the names that sort after them can be
    // skipped.
    const bool skips = !matches && name.name >= ":";
    if (is_hidden(name) || skips) {
      // A hidden region holds the queues behind topics.
      const bool ends_region = is_hidden(name) || name.name > prefix;
      cursor = state.reader.range(
          ends_region ? keys::after(keys::of_name_prefix(name.account, name.region, ""))
                      : keys::of_name_prefix(name.account, name.region, prefix),
          keys::after(first));
      continue;
    }
    if (Queue* queue = matches ? state.find(ByteReader(cursor->value()).u64()) : nullptr)
      queues.push_back(queue);
    cursor->next();
  }
  check(*cursor);
  if (queues.size() > survey_queues_max) {
    add_busy_queues(state, prefix, queues);
    add_notable_queues(state, keys::counters, prefix, queues, counts_messages);
    add_notable_queues(state, keys::definition, prefix, queues, defines_redrive);
  }

  ByteWriter out;
  for (Queue* queue : queues) {
    const QueueName name = unsharded(queue->definition.name);
    const Millis oldest = oldest_sent_time(
        state, *queue, std::max<std::size_t>(survey_groups_max / queues.size(), 1));
    const auto age_ms = static_cast<std::uint64_t>(state.clock.steps.age(oldest, state.now));
    // A record has its own length, so that later versions can append fields.
    out.text(pack(name.region, name.account, name.name, queue->visible(state.now),
                  queue->in_flight(state.now), queue->delayed.count(state.now), age_ms,
                  queue->settings.redrive ? queue->settings.redrive->target_arn : std::string(),
                  queue->sent, queue->received, queue->deleted, activity_of(*queue, state.now)));
  }
  return ExtensionResult{{Buffer::copy_of(out.view())}};
}

Survey decode_survey(const ExtensionResult& result) {
  Survey survey;
  for (const Buffer& body : result.bodies) {
    for (ByteReader in(body.view()); in.ok() && !in.finished();) {
      Unpacker record(in.text());
      QueueSummary summary;
      record(summary.name.region, summary.name.account, summary.name.name, summary.visible,
             summary.in_flight, summary.delayed, summary.oldest_age_ms, summary.dead_letter_arn,
             summary.sent, summary.received, summary.deleted, summary.activity);
      survey.complete &= record.ok();
      if (record.ok()) survey.queues.push_back(std::move(summary));
    }
  }
  std::ranges::sort(survey.queues, {}, &QueueSummary::name);
  survey.complete &= survey.queues.size() <= survey_queues_max;
  survey.queues = with_shards_summed(survey.queues);
  keep_most_notable(survey.queues);
  std::ranges::sort(survey.queues, {}, &QueueSummary::name);
  return survey;
}

}  // namespace canopy::queue
