// What a node keeps about the relay plans of its groups. The other parts of this folder work on it.
// A group that has had no plan lately has no entry. Not thread-safe.
#pragma once

#include <deque>
#include <list>
#include <map>
#include <vector>

#include "overlay/scribe/plan/chunk_store.hpp"
#include "overlay/scribe/plan/uplink_meter.hpp"
#include "overlay/scribe/state/group_table.hpp"

namespace canopy::scribe {

// The waits of relay plans. All derive from the heartbeat interval, so that they follow the
// profile.
struct PlanTimes {
  explicit PlanTimes(const Config& config) : round(config.heartbeat_interval) {}

  // The root announces its stream once in each round.
  Duration round;
  Duration review = round / 10;
  // A node waits so long for further reports before it acts on the first.
  Duration gathering = round / 200;
  // The root waits so long for all peers to report before it makes the first plan.
  Duration preparation = round / 4;
  // A sink waits so long for a missing chunk before it asks its source again.
  Duration patience = round / 2;
  // A plan ends when its group has not been busy for so long.
  Duration quiet = 2 * round;
  // A sink waits so long for a missing chunk before it asks its Scribe parent.
  Duration starvation = 3 * round;
  // A node forgets a stream after so long without any message.
  Duration expiry = 5 * round;
  // Missing chunks count as lost after so long without any chunk.
  Duration abandonment = 9 * round;
  // This replaces `abandonment` while the parent that has the chunks is alive.
  Duration overload = 300 * round;
  // A peer that has failed as a relay stays a leaf for so long.
  Duration probation = 10 * round;
};

// The multicasts that one root sends through one plan, however often that plan changes.
struct PlanStream {
  PlanStream(const Id& group_id, std::uint64_t stream_id, std::uint32_t stripes,
             std::size_t& node_bytes)
      : group(group_id), id(stream_id), chunks(node_bytes), supplies(stripes) {}

  const Id group;
  const std::uint64_t id;
  bool own = false;  // This node has started the stream as the root.
  // The flow control mark that the root sent when its plan ended. The root announces the stream
  // until credit for that mark has returned.
  std::uint64_t last_mark = 0;
  MonoTime active_at{};  // The stream expires some time after this.
  ChunkStore chunks;

  // --- Relaying ---
  // How this node gets one stripe.
  struct Supply {
    std::uint64_t wanted = 0;  // The stripe's first missing chunk at the latest review.
    MonoTime since = never;    // Since when that chunk is known to exist; `never` if it is not.
    MonoTime asked_at{};
    std::uint64_t asked_from = 0;
    // The stripe's chunks in [first, second) are stored, so searches can skip them.
    std::pair<std::uint64_t, std::uint64_t> stored;
    bool fetching = false;  // The Scribe parent stands in until the source delivers again.
  };
  // A peer that wants one stripe from this node.
  struct Sink {
    PeerRef peer;
    std::uint64_t from = 0;  // Its first wanted chunk, which also gives the stripe.
    // This node's place names the sink. Otherwise its request waits for such a place, and it gets
    // no chunks.
    bool served = false;
    bool unasked = false;  // It was served in advance, and its first request is still to come.
    // The chunk that it has asked for again, and LinkProgress::committed at that time.
    std::uint64_t missed = 0;
    std::uint64_t missed_before = 0;
  };
  wire::PlanPlace place;             // Its version is 0 if this node has no place.
  std::uint32_t newest_version = 0;  // It outlasts the place, so that no older one is taken.
  std::vector<Supply> supplies;      // There is one for each stripe.
  std::vector<Sink> sinks;
  // Since when each source has left a probe unanswered. Its stripes share that probe.
  std::map<PeerRef, MonoTime> probed_at;
  std::uint64_t highest = 0;  // The highest chunk number that is known to exist.
  // The longest round trip to a source or to the Scribe parent, or 0 if none is distant.
  Duration distance{};
  std::uint64_t root_floor = 0;  // The root has discarded the chunks below this one.
  MonoTime chunk_at{};           // When the latest chunk arrived, or the wait for one began.

  // --- Merging ---
  // The chunk to deliver next. It is 0 while the parent sends all multicasts itself, which is
  // before the first barrier and after one of the kind `detached`.
  std::uint64_t next = 0;
  std::uint64_t lost_below = 0;       // Missing chunks below this one are skipped.
  std::uint64_t congested_below = 0;  // Those below this one did not fit this node's link.
  // While `next` is 0, parents have sent the multicasts up to this chunk whole.
  std::uint64_t sent_whole = 0;
  std::uint64_t fetched_last = 0;  // The last chunk of the open request to the parent, or 0.
  MonoTime fetched_at{};

  // --- PlannedChildren ---
  // A Scribe child that has a place, and so gets barriers from this node instead of multicasts.
  struct PlannedChild {
    std::uint64_t from = 0;  // The child gets chunks through the plan from this one on.
    // The first and the last chunk for which this node has relied on the plan, or 0 before that.
    std::uint64_t first = 0;
    std::uint64_t last = 0;
    std::uint64_t told = 0;     // The latest barrier reached this far. One is owed if below `last`.
    std::uint64_t fetched = 0;  // The latest chunk that the child has fetched from this node.
  };
  std::map<PeerRef, PlannedChild> planned_children;
  // The first chunk of a multicast that is stored whole. It saves checking that for each child.
  std::uint64_t known_complete = 0;

  // --- Signalling ---
  std::map<PeerRef, PeerRef> routes;  // For each peer of the subtree, the child that leads to it.
  std::vector<wire::PlanEntry> reports;  // They go to the parent at `report_at`.
  MonoTime report_at = never;
  PeerRef announcer;  // The parent that has last announced the stream.
  MonoTime announced_at = MonoTime::min();
  std::uint32_t invited = 0;  // The number of children that got the latest announcement.
  Uplink reported;            // This node's uplink, as the root was last told.

  std::uint32_t stripes() const { return static_cast<std::uint32_t>(supplies.size()); }
  std::uint32_t stripe_of(std::uint64_t chunk) const {
    return static_cast<std::uint32_t>(chunk % supplies.size());
  }
};

struct GroupPlans {
  struct Held {
    wire::Message message;
    MonoTime since{};
  };

  // The oldest stream comes first. One that has ended lingers beside its successor.
  std::list<PlanStream> streams;
  // Messages from Scribe parents that wait for earlier multicasts, by sender. No queue is empty.
  std::map<PeerRef, std::deque<Held>> held;
  std::size_t held_bytes = 0;
  MonoTime kept_up_at{};          // When a message from a parent last found nothing held.
  bool after_congestion = false;  // Congestion has cost chunks just before the next multicast.

  PlanStream* find(std::uint64_t stream);
};

class PlanTable {
 public:
  PlanTable(Environment& core, GroupTable& groups) : core_(core), groups_(groups) {}

  // These also return null if this node has left the group's tree since the entry was made. A
  // result therefore implies that the GroupTable has the group.
  GroupPlans* find(const Id& group);
  PlanStream* find(const Id& group, std::uint64_t stream);
  // Returns null if there is no room. The node must be in the group's tree.
  PlanStream* add(const Id& group, std::uint64_t stream, std::uint32_t stripes);

  void wake_at(MonoTime deadline);

  PlanTimes times() const { return PlanTimes(core_.config); }

  std::size_t chunk_bytes = 0;  // The sum over all ChunkStores, which must not outlive it.
  std::map<Id, GroupPlans> plans;
  UplinkMeter uplink;
  // This is IntakeMeter::turn_time(). It lengthens the waits for chunks.
  Duration turn_time{};
  MonoTime wake = never;

 private:
  Environment& core_;
  GroupTable& groups_;
};

}  // namespace canopy::scribe
