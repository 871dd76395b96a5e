// Flow control settings and reports. Plain values; docs/groups.md explains the behaviour.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>

namespace canopy {

// What happens when a subscription's queue is full.
enum class FlowPolicy : std::uint8_t {
  automatic = 1,  // publishers wait while the subscriber keeps the minimum rate
  wait = 2,       // publishers wait while the subscriber reads at all
  drop = 3,       // publishers never wait; the subscriber loses messages and is told
};

// A consumer that falls below its policy's minimum is lagging. It is treated as FlowPolicy::drop
// until it has kept up for `recovery_time`.
struct FlowOptions {
  FlowPolicy policy = FlowPolicy::automatic;  // of subscriptions that name none
  // The minimum for FlowPolicy::automatic and for links between peers: `min_bytes` per `period`.
  // A message counts as at least 128 bytes.
  std::size_t min_bytes = std::size_t{256} << 10;
  std::chrono::microseconds period = std::chrono::seconds(2);
  std::chrono::microseconds wait_timeout = std::chrono::seconds(30);  // for FlowPolicy::wait
  std::chrono::microseconds recovery_time = std::chrono::seconds(10);
  // The bytes that all busy groups of this peer may have in flight together, from 1 MiB to 1 GiB.
  // One group gets at most half.
  std::size_t budget_bytes = std::size_t{32} << 20;
};

// Whether a peer passes on the messages of busy groups to other members.
enum class RelayPolicy : std::uint8_t {
  automatic = 1,     // it does, unless its uplink proves weak or it is the publisher
  receive_only = 2,  // it does not; `canopyd --relay never`
  always = 3,        // as automatic, and as a root it also makes plans for peers on its own machine
};

// Why a subscriber missed messages. The numbers are part of the control protocol.
enum class LossCause : std::uint8_t {
  unknown = 0,
  slow_subscriber = 1,  // its own queue overflowed
  congestion = 2,       // a link or peer between it and the root was too slow
  peer_failure = 3,     // a link or peer between it and the root failed
  root_change = 4,      // the root was replaced without a handover, or two roots merged
  not_subscribed = 5,   // they were published before it resumed, and are not retained
  expired = 6,          // a durable group's retention limits removed them
  restored = 7,         // a restore, a failover or a split removed them from a durable group
};

// A subscription, or a link to a child peer, that does not keep up with its group.
struct SlowConsumer {
  std::string name;
  bool lagging = false;  // true: it may lose messages; false: publishers are waiting for it

  friend bool operator==(const SlowConsumer&, const SlowConsumer&) = default;
};

// How far a subscription has read. In a best-effort group `epoch` is 0 and `sequence` is opaque.
struct StreamPosition {
  std::uint64_t epoch = 0;
  std::uint64_t sequence = 0;

  friend bool operator==(const StreamPosition&, const StreamPosition&) = default;
};

// Where a later subscription can continue. A best-effort group has no single order, so its position
// alone is not enough: `cursor` says how far the subscription has got in each publisher's messages.
struct ResumePosition : StreamPosition {
  ResumePosition() = default;
  ResumePosition(const StreamPosition& position) : StreamPosition(position) {}
  ResumePosition(std::uint64_t in_epoch, std::uint64_t last) : StreamPosition{in_epoch, last} {}

  std::string cursor;  // These bytes are opaque, and can be stored.
};

}  // namespace canopy
