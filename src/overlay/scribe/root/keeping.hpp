// Makes the states of created groups durable: tells the host which ones to write to disk, and holds
// back the answer to a change until the disk and all replicas have it. Not thread-safe.
#pragma once

#include <map>
#include <set>
#include <vector>

#include "base/lazy.hpp"
#include "overlay/scribe/common/operations.hpp"
#include "overlay/scribe/root/root_states.hpp"

namespace canopy::scribe {

class Keeping {
 public:
  Keeping(Environment& core, RootStates& states) : core_(core), states_(states) {}

  // Calls it when this node's disk and the replicas have the state as it is now, and all peers have
  // been told its record, or with errc::unconfirmed after a while.
  // `within_ms`: so long the asker waits, or 0.
  void when_kept(const Id& id, PeerRef asker, std::uint32_t within_ms, Completion done);
  bool is_kept(const Id& id, const RootRecord& record);
  void look_after_kept();
  void note_change(const Id& id);
  // Tells the host what has changed.
  void write_changes();
  // The disk has this version of the state.
  void on_written(const Id& id, std::uint64_t epoch, std::uint64_t version);
  void on_restored(const wire::GroupState& state) {
    disk().written[state.group] = {state.epoch, state.version};
  }

  MonoTime next_deadline() const noexcept {
    MonoTime next = never;
    for (const Wait& wait : waits_) next = std::min(next, wait.deadline);
    return next;
  }

 private:
  struct Wait {
    Id group;
    PeerRef asker;  // who will be told
    Completion done;
    MonoTime deadline{};
  };
  using Version = std::pair<std::uint64_t, std::uint64_t>;  // epoch and version
  struct Disk {
    std::set<Id> changed;           // since the host was told last
    std::map<Id, Version> written;  // what the host's disk has confirmed
  };

  Disk& disk() { return get_or_make(disk_); }

  Environment& core_;
  RootStates& states_;
  std::vector<Wait> waits_;
  std::unique_ptr<Disk> disk_;  // made by disk()
};

}  // namespace canopy::scribe
