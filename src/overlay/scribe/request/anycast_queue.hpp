// The messages of one AnycastLine that have neither a search nor an offer, oldest first.
//
// Messages are kept in runs, which are ordered by their first sequence number. A run that a member
// has refused therefore gets its old place back. No I/O and no clock. Not thread-safe.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "overlay/scribe/common/operations.hpp"
#include "overlay/wire/batch.hpp"

namespace canopy::scribe {

// One call of Anycasts::start() or Anycasts::begin(), which all of its runs share.
struct AnycastCaller {
  std::uint64_t first = 0;  // The sequence number of its first message.
  AnycastCompletion done;
  std::uint64_t stream = 0;  // See AnycastTerms.
  Duration within{};         // The time that a stream's messages get when they are renewed.
};

// Consecutive messages of one caller.
struct AnycastRun {
  // Removes the first `length` messages, which must not be all of them, and returns them.
  AnycastRun split_front(std::uint32_t length) {
    AnycastRun front = *this;
    front.count = length;
    front.body = wire::slice_batch(body, count, 0, length);
    front.charged = std::min(charged, front.body.size());
    body = wire::slice_batch(body, count, length, count - length);
    first += length;
    count -= length;
    charged -= front.charged;
    declined_by.clear();
    return front;
  }

  std::uint64_t first = 0;  // The sequence number of the first message.
  std::uint32_t count = 1;
  Buffer body;
  std::size_t charged = 0;  // The bytes that it counts towards Config::pending_bytes_max.
  MonoTime since{};         // When the caller began to wait.
  MonoTime deadline{};
  std::shared_ptr<const AnycastCaller> caller;  // Null if the caller has withdrawn the run.
  wire::Peers declined_by = {};                 // These members have declined its first message.
  bool in_doubt = false;                        // A member that has failed may have taken it.
};

class AnycastQueue {
 public:
  bool empty() const noexcept { return runs_.empty(); }
  std::uint32_t message_count() const noexcept { return message_count_; }
  // The queue must not be empty.
  const AnycastRun& oldest() const { return runs_.begin()->second; }

  void insert(AnycastRun&& run) {
    message_count_ += run.count;
    const std::uint64_t first = run.first;
    runs_.emplace_hint(runs_.end(), first, std::move(run));
  }

  // Removes up to `count_max` messages from the oldest run. The queue must not be empty.
  AnycastRun take_front(std::uint32_t count_max = UINT32_MAX) {
    auto node = runs_.extract(runs_.begin());
    AnycastRun& run = node.mapped();
    message_count_ -= std::min(run.count, count_max);
    if (run.count <= count_max) return std::move(run);
    AnycastRun front = run.split_front(count_max);
    node.key() = run.first;
    runs_.insert(runs_.begin(), std::move(node));
    return front;
  }

  // Removes the run that begins with this sequence number, if there is one.
  std::optional<AnycastRun> remove(std::uint64_t first) {
    auto node = runs_.extract(first);
    if (!node) return std::nullopt;
    message_count_ -= node.mapped().count;
    return std::move(node.mapped());
  }

  // Passes each run whose deadline has come to `on_expired`, and removes it. Returns the earliest
  // deadline of the other runs.
  template <class OnExpired>
  MonoTime expire(MonoTime now, const OnExpired& on_expired) {
    MonoTime earliest = never;
    for (auto next = runs_.begin(); next != runs_.end();) {
      const AnycastRun& run = next->second;
      if (now < run.deadline) {
        earliest = std::min(earliest, run.deadline);
        ++next;
      } else {
        message_count_ -= run.count;
        on_expired(run);
        next = runs_.erase(next);
      }
    }
    return earliest;
  }

  // `visit` must not change the messages of a run.
  template <class Visit>
  void for_each(const Visit& visit) {
    for (auto& [first, run] : runs_) visit(run);
  }

 private:
  std::map<std::uint64_t, AnycastRun> runs_;
  std::uint32_t message_count_ = 0;
};

}  // namespace canopy::scribe
