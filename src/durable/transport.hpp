// Carries calls to gateways, including this node's own, and matches the answers to them.
#pragma once

#include <map>

#include "durable/host.hpp"
#include "wire/durable_messages.hpp"

namespace canopy::durable {

class Transport {
 public:
  using Serve = std::function<void(const PeerDescriptor& from, Call&& call, const OnAnswer& done)>;

  Transport(Host& host, Serve serve) : host_(host), serve_(std::move(serve)) {}

  // Completes once, never within the call, and with errc::timed_out if no answer comes.
  void call(const PeerDescriptor& to, Call call, Duration timeout, OnAnswer done);
  void receive(PeerRef from, const Buffer& bytes);

 private:
  struct Pending {
    Id gateway;
    MonoTime deadline;
    OnAnswer done;
  };

  void send(const PeerDescriptor& to, Frame&& frame);
  void handle(const PeerDescriptor& from, Frame&& frame);
  void watch_deadlines();

  Host& host_;
  const Serve serve_;
  std::map<std::uint64_t, Pending> pending_;
  std::uint64_t last_id_ = host_.env.random().next();
  bool watching_ = false;
};

}  // namespace canopy::durable
