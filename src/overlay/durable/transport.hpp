// Carries calls to gateways, including this node's own, and matches the answers to them.
#pragma once

#include <map>

#include "overlay/durable/host.hpp"
#include "overlay/wire/durable_messages.hpp"

namespace canopy::durable {

inline bool is_same_process(const PeerDescriptor& a, const PeerDescriptor& b) {
  return a.id == b.id && a.incarnation == b.incarnation;
}

class Transport {
 public:
  using Serve = std::function<void(const PeerDescriptor& from, Call&& call, const OnAnswer& done)>;

  Transport(Host& host, Serve serve) : host_(host), serve_(std::move(serve)) {}

  // Completes once, never within the call, and with errc::timed_out if no answer comes. The timeout
  // grows by four round trips, and is extended while a slow link to the gateway is moving data.
  void call(const PeerDescriptor& to, Call call, Duration timeout, OnAnswer done);
  void receive(PeerRef from, const Buffer& bytes);
  // Lets the calls to this process time out within 100 ms.
  void give_up(const PeerDescriptor& gateway);

 private:
  struct Pending {
    PeerDescriptor gateway;
    MonoTime started;
    MonoTime deadline;
    OnAnswer done;
    std::uint64_t delivered = 0;  // by the link, when the deadline was last extended
    bool given_up = false;
  };

  void send(const PeerDescriptor& to, const Id& lane, Frame&& frame);
  void handle(const PeerDescriptor& from, Frame&& frame);
  bool is_due(const Pending& pending, MonoTime now) const;
  bool is_transferring(Pending& pending);
  void watch_deadlines();

  Host& host_;
  const Serve serve_;
  std::map<std::uint64_t, Pending> pending_;
  std::uint64_t last_id_ = host_.env.random().next();
  bool watching_ = false;
};

}  // namespace canopy::durable
