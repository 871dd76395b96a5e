// Takes this node into the ring: runs its Joiner, makes it active, and then runs the Newcomer that
// improves its routing table. Not thread-safe.
#pragma once

#include "overlay/pastry/forwarder.hpp"
#include "overlay/pastry/joiner.hpp"
#include "overlay/pastry/maintenance.hpp"
#include "overlay/pastry/newcomer.hpp"

namespace canopy::pastry {

class Activation {
 public:
  Activation(NodeState& state, Application& application, Prober& prober, Measurer& measurer,
             Maintenance& maintenance, Forwarder& forwarder)
      : state_(state),
        application_(application),
        prober_(prober),
        measurer_(measurer),
        maintenance_(maintenance),
        forwarder_(forwarder) {}

  // Whether this node has a leaf set: it is active, or in the last step of joining.
  bool member() const noexcept;
  // Starts to route and deliver. A node that founds a ring calls this without having joined.
  void become_active();
  // Takes the steps that answers have made possible. Called at the end of each input.
  void advance_join();

  void start(wire::Peers contacts) {
    joiner_ = std::make_unique<Joiner>(state_, std::move(contacts));
    joiner_->start();
  }
  void cancel() {
    joiner_.reset();
    newcomer_.reset();
  }
  // The joiner exists until this node is active. The newcomer exists from then until it is done.
  Joiner* joiner() const noexcept { return joiner_.get(); }
  Newcomer* newcomer() const noexcept { return newcomer_.get(); }

 private:
  void check_join();
  void announce();
  void announce_rows();

  NodeState& state_;
  Application& application_;
  Prober& prober_;
  Measurer& measurer_;
  Maintenance& maintenance_;
  Forwarder& forwarder_;
  std::unique_ptr<Joiner> joiner_;
  std::unique_ptr<Newcomer> newcomer_;
};

}  // namespace canopy::pastry
