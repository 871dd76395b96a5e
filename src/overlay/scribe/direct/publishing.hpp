// A publisher's side of direct paths: when it asks for one, and when it ends one. sender.hpp
// sends the batches in between, and README.md explains the protocol. Not thread-safe.
#pragma once

#include <set>

#include "overlay/scribe/direct/ask_delays.hpp"
#include "overlay/scribe/direct/sender.hpp"
#include "overlay/scribe/plan/group_load.hpp"

namespace canopy::scribe::direct {

// The publishes that this node sends through roots.
class TreePublishes {
 public:
  // The id of the group's latest publish that the root has not acknowledged, or 0.
  virtual std::uint64_t last_in_flight(const Id& group) const = 0;
  // The bytes of the group's publishes that are in flight, and of the next one that waits.
  virtual std::size_t backlog(const Id& group) const = 0;
  // Publishing::way_of() may have changed. This function must not call back.
  virtual void resume(const Id& group) = 0;

 protected:
  ~TreePublishes() = default;
};

class Publishing {
 public:
  // A path only moves forwards through these, and only enter() moves it.
  enum class Phase : std::uint8_t {
    asking,      // The tree's peers report. Publishes normally still go to the root.
    sending,     // Publishes go to the members.
    draining,    // Publishes wait for the members' receipts.
    withdrawing  // Publishes go to the root, which has yet to confirm the path's end.
  };
  // Where a publish goes: to the root, nowhere until TreePublishes::resume(), or to the members.
  enum class Way : std::uint8_t { tree, wait, direct };

  struct Path : Sender::Path {
    wire::GroupName name;
    Phase phase = Phase::asking;
    bool is_accepted = false;  // A root has listed the path.
    bool waited_for = false;   // A publish has been told Way::wait, and must be resumed.
    bool claiming = false;     // The root may have gone, and none has accepted the path since.
    bool spares_root = false;  // The root has reported spares_link().
    unsigned reviews = 0;      // The reviews in this phase, or since the latest publish.
    MonoTime claimed_at = {};
    MonoTime call_at = never;  // The claim or the withdrawal is routed again at this time.
    std::uint64_t deposited_id = 0;
    // While asking, these are the peers of the tree that have yet to report, and those that have.
    std::set<PeerRef> awaited;
    std::set<PeerRef> reported;
    std::unique_ptr<GroupLoad> load;  // This exists exactly while the path is wide.
  };

  Publishing(Environment& core, Post& post, recovery::Source& source, TreePublishes& tree)
      : core_(core), post_(post), source_(source), tree_(tree) {}

  // Asks for the group's path, unless a limit or delay forbids that. Without a `root`, the request
  // is routed.
  void ask(const Id& group, const wire::GroupName& name, PeerRef root);
  std::size_t size() const noexcept { return paths_.size(); }

  // Whether busy groups are to share the carrier, instead of getting a relay plan each.
  bool prefers_carrier() const;
  // Whether even a group's first message is to wait for a path, because trees would overload links.
  bool is_eager() const;

  Path* find(const Id& group);
  // This misses a path if another name has the same hash.
  Path* find(const wire::GroupName& name);
  // Decides on the group's next batch. A batch that `needs_root` ends the path. The path may have
  // been erased if the result is Way::tree.
  Way way_of(Path& path, std::size_t bytes, bool needs_root);
  void send(Path& path, Outgoing&& message);
  void end_turn() { sender_.send_bundles(); }

  void heard_from(PeerRef peer) { sender_.heard_from(peer); }
  void on_call(PeerRef from, const wire::DirectCall& call);
  // Call before each receipt of a run, with the serials of those that follow.
  void prefetch(std::span<const std::uint32_t> serials);
  // Returns what is probably the path of this name, without reading it, so that the caller can
  // prefetch it.
  const Path* guess(std::string_view name) const;
  void on_receipt(PeerRef from, const Receipt& receipt);
  void on_echo(PeerRef from, const Echo& echo);
  void unreachable(PeerRef peer);
  void peer_failed(PeerRef peer);

  void end_all();
  // Withdraws all paths without waiting any longer.
  void abandon_all();

  // Returns whether there is more to review.
  bool review();
  void check_receipts();
  MonoTime next_check() const noexcept { return sender_.next_check(); }

 private:
  Path* find(std::uint32_t serial);
  void for_each(const std::function<void(Path&)>& visit);
  wire::DirectCall call_of(const Path& path, std::uint32_t step) const;
  wire::DirectCall call_with_last(const Path& path, std::uint32_t step) const;
  void enter(Path& path, Phase phase);
  void on_report(Path& path, PeerRef from, const wire::DirectCall& call);
  void start_if_complete(Path& path);
  void on_accept(Path& path, PeerRef from, const wire::DirectCall& call);
  void on_want_last(Path& path, PeerRef from);
  void on_unknown(PeerRef from, const wire::DirectCall& call);
  void send_to_root(const Path& path, wire::DirectCall call);
  void resume_publishes(Path& path);
  void claim(Path& path);
  void remove_member(Path& path, PeerRef peer);
  void review_audience(Path& path);
  bool needs_plan(Path& path, std::size_t bytes);
  bool is_cut_off(const Path& path) const;
  bool was_paused(MonoTime now) const;
  void end(Path& path);
  void proceed(Path& path);
  void withdraw(Path& path, errc result);
  void erase(Path& path);
  void review(Path& path);
  void repeat_call(Path& path);
  void deposit_last(Path& path);
  void send_beats();

  Environment& core_;
  Post& post_;
  recovery::Source& source_;
  TreePublishes& tree_;
  Sender sender_{core_, post_, source_};
  std::map<std::uint32_t, Path> paths_;  // By serial. The next three maps are faster indexes.
  boost::unordered_flat_map<std::uint32_t, Path*> by_serial_;
  boost::unordered_flat_map<std::size_t, Path*> by_name_;  // By the hash of the name.
  IdHashMap<Path*> by_group_;
  AskDelays delays_;
  std::uint32_t last_serial_ = 0;
  std::size_t starting_ = 0;    // The number of paths that are asking.
  std::size_t calls_left_ = 0;  // This many more repeated calls may be routed before a review.
  unsigned reviews_ = 0;
  MonoTime reviewed_at_ = {};
  MonoTime invited_at_ = MonoTime::min();  // A crowded root last sent an invitation at this time.
};

}  // namespace canopy::scribe::direct
