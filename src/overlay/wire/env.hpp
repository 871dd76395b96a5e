// What a protocol layer sees of the world: the daemon gives it sockets and the
// boot clock, the simulator a virtual network and virtual time. Layers hold it
// by reference and are called by their host on one thread only.
#pragma once

#include <cstddef>
#include <functional>

#include "base/peer.hpp"
#include "base/random.hpp"
#include "base/time.hpp"
#include "overlay/wire/message.hpp"

namespace canopy::wire {

// From this round trip on, a path is distant: it holds more data than the queues along it.
inline constexpr Duration distant_round_trip = std::chrono::milliseconds(8);

struct LinkStatus {
  std::uint64_t bytes_sent = 0;  // that have left the backlog; 0 if unknown
  bool remote = false;           // the link is known to leave this machine
  Duration round_trip{};         // of the path, without its queues; 0 if unknown
  bool refused = false;          // the peer's machine has refused the latest connection
};

// What the transport knows below the level of messages. All zero if it knows nothing.
struct LinkProgress {
  std::uint64_t committed = 0;             // bytes that a control message sent now would follow
  std::uint64_t delivered = 0;             // those of them that the other machine has acknowledged
  MonoTime received_at = MonoTime::min();  // when bytes last arrived from the peer
};

class Env {
 public:
  virtual MonoTime now() const = 0;
  virtual Random& random() = 0;
  virtual PeerTable& peers() = 0;

  // Hands a message over for sending; never blocks, never calls back into the
  // layer. It may get lost: what matters is acknowledged by the protocol.
  virtual void send(PeerRef to, Message message) = 0;

  // Bytes that were handed over for this peer and have not left yet; 0 where that
  // is not known.
  virtual std::size_t backlog(PeerRef /*to*/) { return 0; }

  virtual LinkStatus link_status(PeerRef /*to*/) { return {}; }

  // The part of backlog() that belongs to one group.
  virtual std::size_t group_backlog(PeerRef /*to*/, const Id& /*group*/) { return 0; }

  // Costs system calls, so it is not for use with every message.
  virtual LinkProgress link_progress(PeerRef /*to*/) { return {}; }

  // Asks for a tick() at this time at the latest. The earliest of all requests
  // since the last tick counts; the layer asks anew in every tick.
  virtual void wake_at(MonoTime deadline) = 0;
  // The same after a delay. Returns the deadline.
  MonoTime wake_after(Duration delay) {
    const MonoTime deadline = now() + delay;
    wake_at(deadline);
    return deadline;
  }

 protected:
  ~Env() = default;
};

// The layers above the trees also run tasks, read the date and log.
class TaskEnv : public Env {
 public:
  // Never runs the task within this call, or once the peer is destroyed. Tasks that are due at the
  // same time keep their order.
  virtual void after(Duration delay, std::function<void()> task) = 0;
  virtual WallTime wall_now() const = 0;
  virtual void info(const std::string& /*text*/) {}
  virtual void warn(const std::string& /*text*/) {}

 protected:
  ~TaskEnv() = default;
};

}  // namespace canopy::wire
