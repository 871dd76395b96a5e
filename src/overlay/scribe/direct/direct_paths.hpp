// Direct paths on one Scribe node: owns the three sides, and passes messages and time to them.
// README.md explains the protocol. A node has none of this until it first takes part in a path. Not
// thread-safe.
#pragma once

#include "overlay/scribe/direct/publishing.hpp"
#include "overlay/scribe/direct/receiving.hpp"
#include "overlay/scribe/direct/registry.hpp"

namespace canopy::scribe {

class DirectPaths {
 public:
  struct Host {
    Environment& core;
    GroupTable& table;
    const FlowControl& flow;
    LossReports& losses;
    Tree& tree;
    Roots& roots;
    direct::TreePublishes& publisher;
    direct::RootsLast& last;
  };

  // Gives other parts access to the node's DirectPaths.
  class Owner {
   public:
    // Creates them if necessary, and starts their reviews.
    DirectPaths& make_paths() {
      if (!paths) paths = std::make_unique<DirectPaths>(paths_host());
      paths->start_reviews();
      return *paths;
    }

    std::unique_ptr<DirectPaths> paths;

   protected:
    ~Owner() = default;

   private:
    virtual Host paths_host() = 0;
  };

  explicit DirectPaths(const Host& host) : host_(host) {}

  direct::Publishing& publishing() noexcept { return publishing_; }
  direct::Registry& registry() noexcept { return registry_; }
  direct::Receiving& receiving() noexcept { return receiving_; }

  void on(PeerRef from, const wire::DirectCall& call);
  void on(PeerRef from, const wire::DirectData& data);
  // A routed call has reached the root, which serves the group if it is `known`.
  void serve(const wire::DirectCall& call, bool known);

  // Sends what has been collected, and handles what this node has sent to itself. Returns whether
  // there was anything.
  bool flush();
  bool is_flushed() const noexcept { return post_.is_idle(); }

  void unreachable(PeerRef peer);
  void peer_failed(PeerRef peer);
  void shut_down();
  void tick();
  MonoTime next_deadline() const;

 private:
  void start_reviews();
  void on_call_to_root(const wire::DirectCall& call);
  void on_announcement(PeerRef from, const wire::DirectCall& call);
  void on_complaint(PeerRef from, wire::DirectCall call);
  void handle_records(PeerRef from);
  void on_beat(PeerRef from, const direct::Beat& beat);

  const Host host_;
  Environment& core_ = host_.core;
  direct::Post post_{core_};
  const direct::Node node_{core_, post_, host_.table, host_.losses, host_.losses.recovery()};
  direct::Publishing publishing_{core_, post_, node_.recovery->source(), host_.publisher};
  direct::Receiving receiving_{node_, host_.tree};
  direct::Registry registry_{node_, host_.flow, host_.roots, host_.last, receiving_};
  std::vector<std::pair<direct::Record, Buffer>> records_;  // A slice of the current frame.
  MonoTime review_at_ = never;
};

}  // namespace canopy::scribe
