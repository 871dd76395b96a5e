#include "overlay/scribe/publish/resends.hpp"

#include <algorithm>
#include <utility>

namespace canopy::scribe {
namespace {

// Cuts the batch down to the range, because an earlier resend may have split it.
void trim_kept(recovery::KeptBatch& batch, const Resends::Range& range) {
  const std::uint64_t begin = batch.index - batch.count;
  const std::uint64_t after = std::max(begin, range.after);
  const std::uint64_t last = std::min(batch.index, range.last);
  const auto count = static_cast<std::uint32_t>(last - after);
  if (count == batch.count) return;
  const wire::Publish whole{.body = batch.body, .count = batch.count};
  batch.body = wire::slice(whole, static_cast<std::uint32_t>(after - begin), count).body;
  batch.last_id -= batch.index - last;
  batch.index = last;
  batch.count = count;
}

// A publish that waits for member acknowledgements has a position, but must be queued only once.
std::vector<Resends::Range> without_recalled(const std::vector<Resends::Range>& ranges,
                                             const std::list<PendingPublish>& recalled) {
  std::vector<Resends::Range> rest;
  auto next = recalled.begin();
  for (Resends::Range range : ranges) {
    for (; next != recalled.end() && next->message.chain.index <= range.last; ++next) {
      const std::uint64_t last = next->message.chain.index;
      if (last > range.after + next->message.count)
        rest.push_back({range.after, last - next->message.count});
      range.after = std::max(range.after, last);
    }
    if (range.after < range.last) rest.push_back(range);
  }
  return rest;
}

}  // namespace

// The stream exists whenever AckedPositions::find() has a result for the group.
const recovery::SendHistory::Stream& Resends::history_of(const Id& group) const {
  return acked_.history().streams().find(group)->second;
}

wire::Position Resends::position_of(const Id& group, const recovery::KeptBatch& batch) const {
  return acked_.position_of(group, {batch.index - batch.count, batch.index});
}

std::uint64_t Resends::kept_beyond(const Id& group, const wire::Position& end) const {
  std::uint64_t count = 0;
  for (const Range& range : missing(group, end))
    count += range.last - std::clamp(history_of(group).dropped, range.after, range.last);
  return count;
}

PendingPublish Resends::make_blank(const Id& group, const PublishCompletion& done) const {
  const recovery::SendHistory::Stream& stream = history_of(group);
  PendingPublish blank;
  blank.message = {.group = group,
                   .name = acked_.find(group)->name,
                   .ack = wire::AckMode::root,
                   .proof = stream.proof};
  blank.message.chain.stream = stream.number;
  blank.done = [done, unfinished = unfinished_](const PublishOutcome& outcome) {
    if (done) done(outcome);
  };
  return blank;
}

std::uint64_t Resends::insert_kept(std::list<PendingPublish>& queue,
                                   const std::vector<Range>& ranges, const PendingPublish& blank,
                                   MonoTime now) {
  const Id& group = blank.message.group;
  const recovery::SendHistory::Stream& stream = history_of(group);
  acked_.forget_after(group, ranges.front().after);

  std::uint64_t inserted = 0;
  auto later = queue.begin();
  // Batches with no recalled publish between them become the followers of one entry, `head`.
  PendingPublish* head = nullptr;
  for (const Range& range : without_recalled(ranges, queue)) {
    recovery::Page page =
        recovery::SendHistory::read(stream, range.after, range.last, SIZE_MAX, now);
    for (recovery::KeptBatch& batch : page.batches) {
      if (batch.index - batch.count >= range.last) break;
      trim_kept(batch, range);
      while (later != queue.end() && later->message.id.sequence < batch.last_id) {
        ++later;
        head = nullptr;
      }
      inserted += batch.count;
      if (head) {
        head->followers->push_back(std::move(batch));
      } else {
        head = &*queue.insert(later, blank);
        head->followers = std::make_shared<std::deque<recovery::KeptBatch>>();
        load_kept(head->message, std::move(batch));
      }
    }
  }
  return inserted;
}

}  // namespace canopy::scribe
