#include "storage/queue/handlers/survey.hpp"

#include <algorithm>
#include <limits>

#include "base/codec/archive.hpp"
#include "storage/queue/api/shard_name.hpp"
#include "storage/queue/format/keys.hpp"
#include "storage/queue/format/message_record.hpp"
#include "storage/queue/state/state.hpp"

namespace canopy::queue {
namespace {

// Message groups that one survey inspects, divided among its queues.
constexpr std::size_t survey_groups_max = 4'000;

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
    sum.oldest_age_ms = std::max(sum.oldest_age_ms, shard.oldest_age_ms);
  }
  return queues;
}

}  // namespace

Outcome survey_queues(State& state) {
  const std::string first = keys::of(keys::name);
  auto cursor = state.reader.range(first, keys::after(first));
  // One queue more than the limit tells the reader that the survey is incomplete.
  std::vector<Queue*> queues;
  while (cursor->valid() && queues.size() <= survey_queues_max) {
    if (const QueueName name = keys::queue_name_of(cursor->key()); is_hidden(name)) {
      // Skips the whole region, which holds the queues behind topics.
      cursor = state.reader.range(keys::after(keys::of_name_prefix(name.account, name.region, "")),
                                  keys::after(first));
      continue;
    }
    if (Queue* queue = state.find(ByteReader(cursor->value()).u64())) queues.push_back(queue);
    cursor->next();
  }
  check(*cursor);

  ByteWriter out;
  for (Queue* queue : queues) {
    const QueueName name = unsharded(queue->definition.name);
    const auto age_ms = static_cast<std::uint64_t>(
        state.now - oldest_sent_time(state, *queue, survey_groups_max / queues.size()));
    // A record has its own length, so that later versions can append fields.
    out.text(pack(name.region, name.account, name.name, queue->visible(state.now),
                  queue->in_flight(state.now), queue->delayed.count(state.now), age_ms,
                  queue->settings.redrive ? queue->settings.redrive->target_arn : std::string()));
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
             summary.in_flight, summary.delayed, summary.oldest_age_ms, summary.dead_letter_arn);
      survey.complete &= record.ok();
      if (record.ok()) survey.queues.push_back(std::move(summary));
    }
  }
  std::ranges::sort(survey.queues, {}, &QueueSummary::name);
  survey.complete &= survey.queues.size() <= survey_queues_max;
  survey.queues = with_shards_summed(survey.queues);

  survey.queues.resize(std::min(survey.queues.size(), survey_queues_max));
  return survey;
}

}  // namespace canopy::queue
