// The queues and windows of this node's publishes. A *lane* is the queue and window of one group.
//
// This class keeps the byte counts of all lanes, and remembers which lanes may be able to send.
// The Publisher decides what leaves. It may change queued publishes in place, but adds and removes
// them only through this class. No I/O and no clock. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <optional>
#include <utility>
#include <vector>

#include "base/fifo.hpp"
#include "base/find.hpp"
#include "overlay/scribe/common/config.hpp"
#include "overlay/scribe/common/id_map.hpp"
#include "overlay/scribe/publish/link_transit.hpp"
#include "overlay/scribe/publish/publish_table.hpp"

namespace canopy::scribe {

class PublishLanes {
 public:
  // A lane exists at least while its queue or its window holds a publish.
  struct Lane {
    static constexpr std::uint64_t no_sequence = UINT64_MAX;

    std::list<PendingPublish> queued;  // The oldest comes first.
    // The window consists of the publishes in the stages `in_flight` and `parked`.
    std::size_t bytes_in_flight = 0;
    std::size_t batches_in_flight = 0;
    // The latest sign of progress, from which the timeouts of queued publishes count. It also
    // postpones the retries of the publishes with sequence numbers from `progress_from` on.
    MonoTime progress_at{};
    std::uint64_t progress_from = 0;
    LinkTransit transit;
    bool may_be_storable = false;  // The lane has taken a publish that is in no log.
    // These two record how the latest check of the host and of the path has ended.
    bool waits_for_host = false;
    bool waits_for_path = false;
    std::uint8_t path_reviews = 0;  // It counts the timer's visits during waits for a direct path.
    bool waits_for_room = false;    // The lane is in `without_room_`.
    bool group_is_missing = false;  // No parked publish has found the group since one was parked.
    std::uint32_t parked = 0;       // The number of publishes in the stage `parked`.
  };
  using iterator = IdMap<Lane>::iterator;
  using const_iterator = IdMap<Lane>::const_iterator;

  // --- The lanes, in the order of their groups' ids ---

  iterator begin() noexcept { return lanes_.begin(); }
  iterator end() noexcept { return lanes_.end(); }
  const_iterator end() const noexcept { return lanes_.end(); }
  iterator find(const Id& group) { return lanes_.find(group); }
  const_iterator find(const Id& group) const { return lanes_.find(group); }
  bool contains(const Id& group) const { return lanes_.contains(group); }
  Lane& at(const Id& group) { return lanes_.at(group); }
  void erase_if_idle(iterator entry);

  // --- Queues ---

  // The memory_of() all publishes that are queued or are being stored.
  std::size_t queued_bytes() const noexcept { return queued_bytes_; }
  // A publish that is being stored is in no lane, but shares the queues' budget.
  void begin_storing(const PendingPublish& publish) { queued_bytes_ += memory_of(publish); }
  void end_storing(const PendingPublish& publish) { queued_bytes_ -= memory_of(publish); }

  // These two create the lane if necessary. merge() inserts by sequence number.
  Lane& push(PendingPublish&& publish);
  Lane& merge(const Id& group, std::list<PendingPublish>&& publishes);
  // These two take the oldest batch, or only its first message. The queue must not be empty.
  PendingPublish take_batch(Lane& lane);
  PendingPublish take_message(Lane& lane);
  // Removes the queued publishes that `selects` accepts, and passes each to `consume`.
  template <class Selects, class Consume>
  void remove_if(const Id& group, const Selects& selects, const Consume& consume) {
    Lane* lane = find_mapped(lanes_, group);
    if (!lane) return;
    lane->queued.remove_if([&](PendingPublish& publish) {
      if (!selects(publish)) return false;
      queued_bytes_ -= memory_of(publish);
      consume(publish);
      return true;
    });
  }

  // --- Windows ---

  // `window` is what the root allows, or 0 if it is not known to accept batches.
  bool is_window_full(const Lane& lane, std::size_t window, const Config& config) const;
  // Whether the lane has more bytes in flight than all others together.
  bool dominates(const Lane& lane) const noexcept {
    return 2 * lane.bytes_in_flight > bytes_in_flight_;
  }
  void enter_window(Lane& lane, PendingPublish& publish);
  // The publish must be in the window.
  void park(PendingPublish& publish);
  // The publish may have left the window already. Its lane is reviewed in either case.
  void leave_window(PendingPublish& publish, PublishStage next);

  // --- Lanes that may be able to send ---

  void request_review(const Id& group) { to_review_.push_back(group); }
  bool has_reviews() const noexcept { return !to_review_.empty(); }
  // A group may appear more than once, and its lane may be gone.
  std::vector<Id> take_reviews() { return std::exchange(to_review_, {}); }
  // The table, which all lanes share, has no room for the lane's next publish.
  void wait_for_room(const Id& group, Lane& lane);
  // Returns the group that has waited longest for room, unless its next publish still lacks it.
  std::optional<Id> take_turn_for_room(const PublishTable& table);

 private:
  void queue_follower(Lane& lane, PendingPublish& resent);

  IdMap<Lane> lanes_;
  std::vector<Id> to_review_;
  Fifo<Id> without_room_;
  std::size_t queued_bytes_ = 0;
  std::size_t bytes_in_flight_ = 0;  // The sum over all lanes.
};

}  // namespace canopy::scribe
