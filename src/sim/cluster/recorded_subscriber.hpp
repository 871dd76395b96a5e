// An application with one subscription, which writes what it sees into its cluster's history.
#pragma once

#include <canopy/subscription.hpp>

#include "sim/cluster/peer_cluster.hpp"

namespace canopy::sim {

class RecordedSubscriber {
 public:
  RecordedSubscriber(const RecordedSubscriber&) = delete;
  RecordedSubscriber& operator=(const RecordedSubscriber&) = delete;

  const SubscriberRecord& record() const { return record_; }
  // The latest count, with everybody who has left so far.
  const Presence& presence() const { return presence_; }
  // It reads nothing for this long.
  void stall(Duration span);
  // It makes no more pauses.
  void hurry() { setup_.pause = {}; }

 protected:
  // The manual promises that a subscriber which is back within this time misses nothing.
  static constexpr std::chrono::seconds covered_absence_max{20};

  RecordedSubscriber(PeerCluster& cluster, NodeIndex node, const std::string& name,
                     SubscriberSetup setup);
  ~RecordedSubscriber() = default;

  static std::size_t number_in(const Message& message);
  JoinOptions join_options() const;

  void note_joined(GroupMode mode);
  // The subscriber is on its way back to this peer.
  void note_return(NodeIndex node);
  // It is owed nothing from now on, unless it returns.
  void note_end(boost::system::error_code error = {});
  void note(const canopy::Event& event);
  void note_loss(const LossRecord& loss);
  // Subscription::lost() also counts the jobs whose report a member has not read.
  void note_unread_losses(const Subscription& subscription);

  PeerCluster& cluster_;
  SubscriberSetup setup_;
  SubscriberRecord& record_;
  MonoTime stalled_until_ = {};

 private:
  const std::string label_;       // in the trace
  MonoTime due_back_at_ = never;  // while it is away
  Presence presence_;
};

}  // namespace canopy::sim
