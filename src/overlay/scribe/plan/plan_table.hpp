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

// All in terms of the heartbeat interval, so that they follow the profile.
struct PlanTimes {
  explicit PlanTimes(const Config& config) : round(config.heartbeat_interval) {}

  Duration round;  // between two announcements of a stream
  Duration review = round / 10;
  Duration gathering = round / 200;  // for further reports, before a node acts on the first
  Duration survey = round / 4;       // for all peers to report before the first plan
  Duration patience = round / 2;     // for a missing chunk, before its source is asked again
  Duration quiet = 2 * round;        // without load, before a plan ends
  Duration starvation = 3 * round;   // for a missing chunk, before the Scribe parent is asked
  Duration expiry = 5 * round;       // without any message, before a stream is forgotten
  Duration abandonment = 9 * round;  // without any chunk, before the missing ones count as lost
  Duration overload = 300 * round;   // the same, while the parent that has them is alive
  Duration probation = 10 * round;   // a peer that failed as a relay stays a leaf
};

// The multicasts that one root sends through one plan, however often that plan changes.
struct PlanStream {
  PlanStream(const Id& group_id, std::uint64_t stream_id, std::uint32_t stripes,
             std::size_t& node_bytes)
      : group(group_id), id(stream_id), chunks(node_bytes), supplies(stripes) {}

  const Id group;
  const std::uint64_t id;
  bool own = false;             // this node has started it as the root
  std::uint64_t last_mark = 0;  // of flow control, which the root has sent when its plan ended
  MonoTime active_at{};
  ChunkStore chunks;

  // --- Relaying ---
  struct Supply {
    std::uint64_t wanted = 0;  // the stripe's first missing chunk
    MonoTime since = never;    // when that one was known to be missing
    MonoTime asked_at{};
    std::uint64_t asked_from = 0;
    std::pair<std::uint64_t, std::uint64_t> stored;  // a range without a missing chunk
    bool fetching = false;  // the Scribe parent stands in until the source delivers again
  };
  struct Sink {
    PeerRef peer;
    std::uint64_t from = 0;  // its first wanted chunk, which also gives the stripe
    bool served = false;     // the plan has confirmed its request
    bool unasked = false;    // it is served, and its first request is still to come
    // The chunk that it has asked for again, and LinkProgress::committed at that time.
    std::uint64_t missed = 0;
    std::uint64_t missed_before = 0;
  };
  wire::PlanPlace place;  // version 0 if this node has none
  std::uint32_t newest_version = 0;
  std::vector<Supply> supplies;  // by stripe
  std::vector<Sink> sinks;
  // Since when each source has left a probe unanswered. Its stripes share that probe.
  std::map<PeerRef, MonoTime> probed_at;
  std::uint64_t highest = 0;  // the highest chunk number that is known to exist
  Duration distance{};        // the longest round trip to a source or to the Scribe parent
  std::uint64_t root_floor = 0;
  MonoTime chunk_at{};  // when the latest one arrived

  // --- Merging ---
  std::uint64_t next = 0;  // the chunk to deliver next; 0 while the parent sends all multicasts
  std::uint64_t lost_below = 0;
  std::uint64_t congested_below = 0;  // lost chunks before it did not fit this node's link
  std::uint64_t sent_whole = 0;  // before `next` is set: up to here, parents have sent multicasts
  std::uint64_t fetched_last = 0;
  MonoTime fetched_at{};

  // --- Edges to Scribe children that are in the plan ---
  struct Feed {
    std::uint64_t from = 0;   // the child gets chunks from this one on
    std::uint64_t first = 0;  // the first and last that this node has relied on; 0 before that
    std::uint64_t last = 0;
    std::uint64_t told = 0;     // `last` of the latest barrier
    std::uint64_t fetched = 0;  // the latest chunk that the child has fetched
  };
  std::map<PeerRef, Feed> feeds;
  std::uint64_t known_complete = 0;  // the first chunk of a multicast that is stored whole

  // --- Signalling ---
  std::map<PeerRef, PeerRef> routes;  // the child that leads to each peer of the subtree
  std::vector<wire::PlanEntry> reports;
  MonoTime report_at = never;
  PeerRef announcer;
  MonoTime announced_at = MonoTime::min();
  std::uint32_t invited = 0;
  Uplink reported;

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

  std::list<PlanStream> streams;  // oldest first; an ended one lingers beside its successor
  // Messages from Scribe parents that wait for earlier multicasts, by sender. None is empty.
  std::map<PeerRef, std::deque<Held>> held;
  std::size_t held_bytes = 0;
  MonoTime kept_up_at{};          // when nothing was held, or chunks came at the minimum rate
  bool after_congestion = false;  // chunks before the next multicast were lost that way

  PlanStream* find(std::uint64_t stream);
};

class PlanTable {
 public:
  PlanTable(Environment& core, GroupTable& groups) : core_(core), groups_(groups) {}

  // Null also if this node has left the group's tree since.
  GroupPlans* find(const Id& group);
  PlanStream* find(const Id& group, std::uint64_t stream);
  // Null if there is no room. The node must be in the group's tree.
  PlanStream* add(const Id& group, std::uint64_t stream, std::uint32_t stripes);

  void wake_at(MonoTime deadline);

  PlanTimes times() const { return PlanTimes(core_.config); }

  std::size_t chunk_bytes = 0;
  std::map<Id, GroupPlans> plans;
  UplinkMeter uplink;
  Duration turn_time{};  // as in IntakeMeter; it lengthens the waits for chunks
  MonoTime wake = never;

 private:
  Environment& core_;
  GroupTable& groups_;
};

}  // namespace canopy::scribe
