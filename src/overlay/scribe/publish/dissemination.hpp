// Accepts publishes at a group's root and spreads them down the tree.
//
// The root checks access, removes duplicates and acknowledges once per batch. While the group has
// no credit (flow_control.hpp), publishes wait in Admission and their publishers are told so.
//
// A part of a Scribe node. Not thread-safe.
#pragma once

#include <vector>

#include "overlay/scribe/flow/admission.hpp"
#include "overlay/scribe/publish/publisher.hpp"
#include "overlay/scribe/state/group_table.hpp"
#include "overlay/wire/message.hpp"

namespace canopy::scribe {

class FlowControl;
class LossReports;
class Ordering;
class Roots;
class TrackedRound;
class Tracking;
class Tree;

class Dissemination {
 public:
  Dissemination(Environment& core, GroupTable& table, Roots& roots, Tree& tree, Ordering& ordering,
                Tracking& tracking, Publisher& publisher, FlowControl& flow, LossReports& losses,
                DirectPaths::Owner& direct);

  // --- At the root ---
  enum class Way { routed, direct };
  // This node serves the group.
  void serve(const wire::Publish& publish, Way way);
  // Ordered: it has its position, if that is known.
  void placed(const wire::Publish& publish, const wire::Position& position);
  // A tracked one's round is over.
  void report(const TrackedRound& round);
  // This node is the group's root, and nobody knows the group.
  void refuse_unknown(const wire::Publish& publish);
  // The group waits for its definition or for the majority, and the publisher tries again.
  void refuse_for_now(const wire::Publish& publish);
  // A publisher took this node for the root.
  void on_direct_publish(PeerRef from, const wire::Publish& publish);
  // Serves the waiting publishes that now have credit. Returns whether there were any.
  bool admit();
  const Admission& admission() const noexcept { return admission_; }
  // This process was stopped, so another root may have served the waiting publishes.
  void stalled() { admission_.clear(); }

  // --- At a durable group's gateway ---
  // Completes a publish whose body this node has kept, or tells its publisher to send the body.
  void pass_to_root(PeerRef from, wire::Publish publish);

  // --- At tree nodes ---
  // `from` is empty for a multicast that a relay plan has delivered.
  void on_multicast(PeerRef from, const wire::Multicast& message);

  void tick();
  MonoTime next_deadline() const { return notify_at_; }

  bool acceptable(const Buffer& body) const { return body.size() <= core_.config.body_max; }

 private:
  bool may_publish(const wire::Publish& publish, Way way);
  void serve_allowed(const wire::Publish& publish, Way way);
  bool can_admit(const Group& group, const wire::Publish& publish) const;
  void hold(const wire::Publish& publish);
  void serve_held(const wire::Publish& publish);
  void notify(const Admission::Notice& notice);
  std::uint32_t publisher_window() const;
  bool is_closest(PeerRef peer, const Id& group) const;

  void answer(PeerRef origin, const wire::PublishAck& ack);

  void acknowledge(const wire::Publish& publish, boost::system::error_code error, Way way,
                   const wire::Position& position = {}, Duration retry_after = Duration::zero());
  void spread(const wire::Multicast& message, Group& group, PeerRef except, bool fresh,
              std::uint64_t holder = 0);
  std::size_t window_of(const Group& group) const;

  Environment& core_;
  GroupTable& table_;
  Roots& roots_;
  Tree& tree_;
  Ordering& ordering_;
  Tracking& tracking_;
  Publisher& publisher_;
  FlowControl& flow_;
  LossReports& losses_;
  DirectPaths::Owner& direct_;
  Admission admission_;
  MonoTime notify_at_ = never;
  MonoTime admit_from_{};  // admit() pauses until then
};

}  // namespace canopy::scribe
