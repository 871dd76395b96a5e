// An application that embeds its peer. It reads one subscription at its own pace, replies to
// requests, and resumes when it is told to. PeerCluster owns it.
#pragma once

#include "sim/cluster/nats_reader.hpp"
#include "sim/cluster/recorded_subscriber.hpp"

namespace canopy::sim {

class VirtualSubscriber final : public RecordedSubscriber {
 public:
  VirtualSubscriber(PeerCluster& cluster, NodeIndex node, const std::string& name,
                    SubscriberSetup setup);

  bool is_reading() const { return session_ && record_.ended_at == never; }
  bool can_resume() const;
  const std::string& cursor() const { return cursor_; }  // It is that of the latest leave().

  // These three need is_reading().
  void leave();
  void leave_unannounced();  // its peer does not expect it to resume
  void drain();
  void resume(NodeIndex node);

  // Its peer is about to be killed, or begins to stop.
  void lose_peer(bool killed);

 private:
  struct Session;

  void join();
  void end(boost::system::error_code error = {});
  void receive_after(Duration delay);
  void receive();
  void take(std::vector<canopy::Event> events);

  void reply(const Message& request);

  std::shared_ptr<Session> session_;  // from a join's completion to the last event
  std::shared_ptr<NatsReader> nats_;  // It is null unless the subscription may take a route.
  std::optional<StreamPosition> position_;
  std::string cursor_;
  MonoTime jobs_wait_until_ = never;  // while it is away
  MonoTime known_from_ = {};          // to all publishers, as a queue member
};

}  // namespace canopy::sim
