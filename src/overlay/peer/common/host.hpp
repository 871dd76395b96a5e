// Everything that a peer needs from the world. node::Overlay implements it with sockets, threads
// and the boot clock, and the simulator with a virtual network and virtual time.
//
// The host calls its peer on one thread, "the overlay's thread". It calls Peer::after_input() after
// each task of after(), and whenever it has called Pastry, Scribe or the durable layer directly.
#pragma once

#include <memory>

#include <canopy/subscription.hpp>

#include "overlay/scribe/common/ring_standing.hpp"
#include "overlay/wire/env.hpp"

namespace canopy::peer {

// What subscriptions keep of the host, because they may outlive it. For any thread.
struct HostHandle {
  // Runs the tasks later and in order, on the overlay's thread. Drops them if the peer is gone.
  std::function<void(std::function<void()>&&)> post_always;
  std::function<void(const std::string&)> warn;
};

class Host : public wire::TaskEnv {
 public:
  virtual std::shared_ptr<const HostHandle> handle() = 0;
  // A host whose subscribers have their own threads returns a subclass that locks.
  virtual std::shared_ptr<detail::SubscriptionState> make_queue(GroupName group,
                                                                const JoinOptions& options) = 0;

  // The peer has joined the ring. Operations may begin once this call has returned.
  virtual void activated() {}
  // Follows every input, which may have changed the leaf set or completed the departure.
  virtual void input_handled() {}
  // Whether the peer has no seeds, and has never met another, also before a restart.
  virtual bool has_always_been_alone() const { return false; }
  // Appends these chunks to the stored records of created names (interest/name_records.hpp), or
  // replaces all stored chunks by them.
  virtual void keep_names(const std::vector<std::string>& /*chunks*/, bool /*replaces*/) {}
  // Calls `done` once those chunks would outlast a power failure, or with false if they cannot be
  // saved. It may do so within the call.
  virtual void sync_names(const std::function<void(bool)>& done) { done(true); }
  // If this peer stores nothing and can create the cluster anew after a restart, the number of such
  // peers that it takes. Otherwise 0.
  virtual std::size_t founders_needed() const { return 0; }
  // The operator has declared this peer dead for good. Returns whether the host had missed it.
  virtual bool forget_peer(const std::string& /*name*/) { return false; }
  // These four are as in scribe::Events.
  virtual scribe::RingStanding ring_standing() { return {}; }
  virtual void keep_state(const wire::GroupState& /*state*/) {}
  virtual void forget_state(const Id& /*group*/) {}
  virtual void superseded(PeerRef /*by*/) {}

  // Returns a function that any thread may call. Each call posts the task to the overlay's thread.
  template <class Task>
  std::function<void()> posting(Task task) {
    return [host = handle(), task = std::move(task)] { host->post_always(task); };
  }
  // Receives the bytes that another peer's gateway has sent with Peer::send_to_gateway().
  virtual void gateway_data(PeerRef /*from*/, const Buffer& /*data*/) {}

 protected:
  ~Host() = default;
};

}  // namespace canopy::peer
