// One subscription of a VirtualClient. It reads at its own pace, and replies to requests. Asking
// for more finishes the jobs that it has taken. It counts as away while no daemon serves it.
#pragma once

#include "sim/cluster/recorded_subscriber.hpp"

namespace canopy::sim {

class VirtualClient;

class ClientSubscriber final : public RecordedSubscriber {
 public:
  ClientSubscriber(VirtualClient& client, const std::string& name, SubscriberSetup setup);

  // Whether it has joined, and is not ending. Its daemon may be away.
  bool is_reading() const { return state_ == State::reading; }

  // Both need is_reading().
  void leave();
  void drain();

 private:
  friend class VirtualClient;

  enum class State : std::uint8_t {
    joining,
    reading,
    ending,  // it reads what is left, and its client will not join again
    ended,
  };

  void note_absence();
  void note_stop();
  void note_crash();

  void on_joined(boost::system::error_code error, Subscription subscription);
  void receive_after(Duration delay);
  void receive();

  VirtualClient& client_;
  State state_ = State::joining;
  std::vector<canopy::Event> events_;  // that it is working on
  Subscription subscription_;          // ends first, so that open requests do not count as declined
};

}  // namespace canopy::sim
