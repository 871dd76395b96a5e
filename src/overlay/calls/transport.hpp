// Carries calls to peers, including this one, and matches the answers to them.
//
// Each call is sent once, and the caller decides whether to repeat it. Incoming calls go to the
// `Serve` function, which may answer at once or later. Not thread-safe.
#pragma once

#include <map>

#include "overlay/wire/durable_messages.hpp"
#include "overlay/wire/env.hpp"

namespace canopy::calls {

using durable::Answer, durable::Call, durable::Frame, durable::OnAnswer;

inline bool is_same_process(const PeerDescriptor& a, const PeerDescriptor& b) {
  return a.id == b.id && a.incarnation == b.incarnation;
}

class Transport {
 public:
  using Serve = std::function<void(const PeerDescriptor& from, Call&& call, const OnAnswer& done)>;
  // Chooses the link's lane for a call and its answer.
  using LaneOf = Id (*)(const Call& call);

  Transport(wire::TaskEnv& env, PeerRef self, std::function<bool()> is_stopping, LaneOf lane_of,
            Serve serve)
      : env_(env),
        self_(self),
        is_stopping_(std::move(is_stopping)),
        lane_of_(lane_of),
        serve_(std::move(serve)) {}

  // Completes once, never within the call, and with errc::timed_out if no answer comes. The timeout
  // grows by four round trips, and is extended while a slow link to the callee is moving data.
  void call(const PeerDescriptor& to, Call call, Duration timeout, OnAnswer done);
  void receive(PeerRef from, const Buffer& bytes);
  // Lets the calls to this process time out within 100 ms.
  void give_up(const PeerDescriptor& callee);

 private:
  struct Pending {
    PeerDescriptor callee;
    MonoTime started;
    MonoTime deadline;
    OnAnswer done;
    std::uint64_t delivered = 0;  // LinkProgress::delivered when the deadline last passed.
    bool given_up = false;
  };

  void send(const PeerDescriptor& to, const Id& lane, Frame&& frame);
  void handle(const PeerDescriptor& from, Frame&& frame);
  bool is_due(const Pending& pending, MonoTime now) const;
  bool check_link_progress(Pending& pending);
  void watch_deadlines();

  wire::TaskEnv& env_;
  const PeerRef self_;
  const std::function<bool()> is_stopping_;
  const LaneOf lane_of_;
  const Serve serve_;
  std::map<std::uint64_t, Pending> pending_;
  std::uint64_t last_id_ = env_.random().next();
  bool watching_ = false;  // The timer of watch_deadlines() is running.
};

}  // namespace canopy::calls
