// A member's side of direct paths: reports to their publishers, and passes their batches on in
// order. A member's part in a path outlasts the tree's knowledge of that path, so that a root's
// failure delays nothing. Not thread-safe.
#pragma once

#include <list>
#include <map>

#include <boost/unordered/unordered_flat_map.hpp>

#include "overlay/scribe/direct/post.hpp"
#include "overlay/scribe/flow/loss_reports.hpp"
#include "overlay/scribe/recovery/recovery.hpp"
#include "overlay/scribe/tree/tree.hpp"

namespace canopy::scribe::direct {

// What the member's and the root's side need of their node.
struct Node {
  Environment& core;
  Post& post;
  GroupTable& table;
  LossReports& losses;
  LazyRecovery& recovery;
};

class Receiving {
 public:
  Receiving(const Node& node, Tree& tree) : node_(node), core_(node.core), tree_(tree) {}

  // Takes the group's paths from the parent, or at the root from the Registry, and passes them on.
  void follow(Group& group, const Id& id, const wire::PathList& list);

  // --- For a member of a group with paths ---

  // Whether a join may complete. Otherwise Tree::complete_joins() is called later.
  bool admits_join(const Group& group, const Id& id);
  // The subscribers have become full, or have room again.
  void room_changed(const Group& group);
  // The subscribers' flow policy has changed.
  void policy_changed(const Group& group, const Id& id);
  // Calls `then(true)` once every publisher has given its last message or has gone, or
  // `then(false)` if that takes too long.
  void fetch_last(const Group& group, const Id& id, std::function<void(bool)> then);
  void leave(const Group& group);

  // --- From publishers ---

  // Prefetches the path. Returns its group, or zero if this node has no part in it.
  Id prefetch(const wire::PathRef& ref);
  // Call before each batch of a run, with the groups of all. `next` starts at -prefetch_distance.
  static constexpr std::ptrdiff_t prefetch_distance = 6;
  void prefetch(std::span<const Id> groups, std::ptrdiff_t next) const;
  void on_batch(PeerRef from, const Batch& batch, Buffer body);
  void on_sync(PeerRef from, const Sync& sync);
  void on_call(const wire::DirectCall& call);
  // Returns whether this node takes part in the path.
  bool on_beat(const wire::PathRef& ref);

  void send_receipts();
  MonoTime next_receipts() const noexcept { return receipts_at_; }
  void leave_all();
  // Returns whether there is more to review.
  bool review();

 private:
  struct Path {
    enum class Stage : std::uint8_t {
      reported,  // The publisher has yet to say where this member starts.
      joining,   // The same holds, and a join waits for it.
      overdue,   // The same holds, and has taken too long for a join to wait.
      welcomed,
    };
    Id group;
    wire::PathRef ref;
    std::uint64_t next = 0;          // The index of the next batch to pass on.
    std::uint64_t end = UINT64_MAX;  // The index after the last batch, once the path is closed.
    Stage stage = Stage::reported;
    bool unconfirmed = false;  // A receipt is due, and the path is in `unconfirmed_`.
    bool lacks_last = false;   // A Sync has skipped batches, so the last message must be fetched.
    // The reviews since the publisher was last heard, or before the welcome, since the report.
    unsigned quiet_reviews = 0;
    // The batches that have overtaken an earlier one, by their indexes.
    std::map<std::uint64_t, std::pair<Batch, Buffer>> held = {};
  };
  // A call of fetch_last() that is waiting.
  struct LastFetch {
    Id group;
    MonoTime deadline;
    std::function<void(bool)> then;
  };

  Path* find(const wire::PathRef& ref) { return find_mapped(paths_, key_of(ref)); }
  Path& enter(const Group& group, const Id& id, const wire::PathRef& ref);
  void report(const Group& group, const Id& id, const wire::PathRef& ref);
  Group* group_or_erase(Path& path);
  void offer(Group& group, const Path& path, const Batch& batch, Buffer body);
  void offer_held(Group& group, Path& path);
  void skip_to(Group& group, Path& path, const Sync& sync);
  void confirm_later(Path& path, const Batch& batch);
  void confirm(const Group& group, Path& path, std::uint32_t failed_probe = 0);
  bool awaits_last(const Group& group);
  void finish_fetches();
  void review(Path& path);
  void deposit_last(const Id& id);
  void give_up(Group& group, Path& path);
  void erase(Path& path);

  const Node& node_;
  Environment& core_;
  Tree& tree_;
  boost::unordered_flat_map<std::uint64_t, Path> paths_;  // By key_of().
  std::size_t held_bytes_ = 0;
  std::vector<wire::PathRef> unconfirmed_;
  std::size_t unconfirmed_cost_ = 0;
  MonoTime receipts_at_ = never;
  std::list<LastFetch> fetches_;
};

}  // namespace canopy::scribe::direct
