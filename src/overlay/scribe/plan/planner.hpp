// Starts, changes and ends the relay plans of the groups whose root this node is. Not thread-safe.
#pragma once

#include <map>

#include "overlay/scribe/common/id_map.hpp"
#include "overlay/scribe/plan/chunker.hpp"
#include "overlay/scribe/plan/group_load.hpp"
#include "overlay/scribe/plan/roster.hpp"
#include "overlay/scribe/plan/signalling.hpp"

namespace canopy::scribe {

class Planner {
 public:
  Planner(Environment& core, GroupTable& groups, PlanTable& table, FlowControl& flow,
          Signalling& signalling, Relaying& relaying)
      : core_(core),
        groups_(groups),
        table_(table),
        flow_(flow),
        signalling_(signalling),
        relaying_(relaying) {}

  // These two implement PlanHooks, which documents them.
  bool admits(const Group& group, const wire::Publish& publish);
  void send_chunks(const Group& group, wire::Multicast& message, const wire::Publish& publish);

  // Takes a report about one peer of a stream that this node has started.
  void on_entry(const PlanStream& stream, const wire::PlanEntry& entry);
  // Returns the stream of the group's plan, or 0 if it has none or is still preparing one.
  std::uint64_t stream_of(const Id& group) const;

  void tick();

 private:
  struct Plan {
    std::uint64_t stream = 0;
    Chunker chunker;
    Roster roster;
    // The plan is valid only while the access list and the life of the group have this mark.
    std::uint64_t access_mark = 0;
    MonoTime began{};
    MonoTime update_at{};
    MonoTime announce_at{};
    std::uint64_t rounds = 0;
    // Publishes wait until the invited peers have reported, because copies that have been queued
    // for the Scribe children cannot be taken back.
    bool preparing = true;
    // Invited peers that have not reported. Each first report adds those that its sender has
    // invited.
    std::int64_t unanswered = 0;
    std::int64_t spacing = 1;  // Peers report once in this many rounds. It never shrinks.
  };

  GroupLoad& load_of(const Id& id);
  GroupLoad::Audience audience_of(const Group& group, const wire::Publish& publish);
  bool is_heavy(const Id& id, std::uint64_t copy_rate) const;
  Plan* current_plan(const Id& id);
  void start(const Group& group, const wire::Publish& publish);
  bool review(const Id& id, Plan& plan, PlanStream& stream);
  void announce(Plan& plan, PlanStream& stream);

  Environment& core_;
  GroupTable& groups_;
  PlanTable& table_;
  FlowControl& flow_;
  Signalling& signalling_;
  Relaying& relaying_;
  IdHashMap<GroupLoad> loads_;
  std::map<Id, Plan> plans_;
  // When each group whose last plan could not be made may try again.
  DeadlineSet<Id> not_before_;
  MonoTime sweep_at_{};
  std::uint64_t streams_started_ = 0;
};

}  // namespace canopy::scribe
