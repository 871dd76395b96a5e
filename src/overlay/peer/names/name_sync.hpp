// Makes sure that a peer serves names only while it has every change of rights that has succeeded.
//
// A peer is *current* if that holds. A change succeeds only when every expected peer has saved it
// (confirmer.hpp), so a peer stays current through cuts and crashes. Nobody expects a peer that has
// said goodbye, is transient or is new. Such a peer becomes current in one of three ways:
//
// - It has the same records as a leaf that is current.
// - Its ring misses none of the peers that its members expect, and all have the same records.
// - It has created the cluster.
//
// No I/O. Not thread-safe. The constructor's arguments must outlive it.
#pragma once

#include "overlay/calls/census.hpp"
#include "overlay/delivery/parts.hpp"
#include "overlay/durable/parts.hpp"
#include "overlay/peer/common/operation_context.hpp"
#include "overlay/peer/names/expected_peers.hpp"

namespace canopy::peer {

// The lasting peers that have not answered a census of SYNC_NAMES, in alphabetical order.
struct Absentees {
  std::set<std::string> names;
  bool includes_silent = false;  // Some are still in the ring, so another census may do better.
};
Absentees absentees_of(const calls::Census& census);

class NameSync {
 public:
  // `on_current` is called when this peer has become current.
  NameSync(const node::OperationContext& node, delivery::Parts& interest, durable::Parts& calls,
           std::function<void()> on_current);

  // Call it once the records have been restored. A damaged file may have lost changes.
  void restore(bool is_intact);
  void created_cluster() { become_current(); }
  void after_input();
  // The peer has begun to depart, and is then about to say goodbye.
  void depart();
  void say_goodbye() { stage_ = Stage::gone; }

  bool is_current() const noexcept { return is_current_; }
  // Whether it is not current, but may be in a moment, because its leaves have hardly been asked.
  bool is_catching_up() const noexcept { return !is_current() && rounds_ <= quick_rounds; }
  std::vector<std::string> absent_peers() const { return expected_.absent(); }

  // Sends SYNC_NAMES to every peer of the ring.
  void ask_all(durable::Call call, std::function<void(calls::Census&&)> done);
  // Tells every peer that this one is dead for good. The result says whether any had missed it.
  void forget_everywhere(const std::string& name, const std::function<void(bool)>& done);
  bool forget(const std::string& name);

 private:
  enum class Stage : std::uint8_t { serving, departing, gone };
  static constexpr unsigned quick_rounds = 4;

  void serve(const durable::Call& call, const durable::OnAnswer& done);
  void catch_up();
  void on_leaf_status(const PeerDescriptor& leaf, const durable::NameStatus& status);
  void check_whole_ring();
  void become_current();
  void save();
  std::uint64_t digest() const { return records_.names().digest(); }

  const node::OperationContext& node_;
  delivery::Parts& interest_;
  interest::NameRecords& records_;
  durable::Parts& calls_;
  const std::function<void()> on_current_;
  ExpectedPeers expected_;
  Stage stage_ = Stage::serving;
  bool is_current_ = false;
  unsigned rounds_ = 0;  // of catch_up()
  bool is_checking_ring_ = false;
};

}  // namespace canopy::peer
