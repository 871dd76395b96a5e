// An application that reads one subscription at its own pace, replies to requests, and records what
// it sees. PeerCluster owns it.
#pragma once

#include "sim/cluster/peer_cluster.hpp"

namespace canopy::sim {

class VirtualSubscriber {
 public:
  // Its record is the latest one of the cluster's history.
  VirtualSubscriber(PeerCluster& cluster, SubscriberSetup setup);

  const SubscriberRecord& record() const { return record_; }
  // The latest count, with everybody who has left so far.
  const Presence& presence() const { return presence_; }
  bool is_reading() const { return session_ && record_.ended_at == never; }
  bool can_resume() const;

  // These four need is_reading().
  void leave();
  void leave_unannounced();  // its peer does not expect it to resume
  void drain();
  void stall(Duration span);
  // It makes no more pauses.
  void hurry() { setup_.pause = {}; }
  void resume(NodeIndex node);

  // Its peer is about to be killed, or begins to stop.
  void lose_peer(bool killed);

 private:
  struct Session;

  void join();
  void end(boost::system::error_code error = {});
  void receive_after(Duration delay);
  void receive();
  void note(const canopy::Event& event);
  void note_loss(const LossRecord& loss);
  void reply(const Message& request);

  PeerCluster& cluster_;
  SubscriberSetup setup_;
  SubscriberRecord& record_;
  const std::string label_;           // in the trace
  std::shared_ptr<Session> session_;  // from a join's completion to the last event
  std::optional<StreamPosition> position_;
  std::string cursor_;
  MonoTime due_back_at_ = never;      // while it is away
  MonoTime jobs_wait_until_ = never;  // the same
  MonoTime known_from_ = {};          // to all publishers, as a queue member
  MonoTime stalled_until_ = {};
  Presence presence_;
};

}  // namespace canopy::sim
