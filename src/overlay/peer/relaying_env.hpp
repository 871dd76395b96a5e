// A host's environment for the layers that send to peers without Scribe. Their messages take the
// same way as Pastry's, which is through a relay while the direct link is broken.
//
// For the overlay's thread. The constructor's arguments must outlive it.
#pragma once

#include "overlay/pastry/pastry.hpp"

namespace canopy::peer {

class RelayingEnv final : public wire::TaskEnv {
 public:
  RelayingEnv(wire::TaskEnv& host, pastry::Pastry& pastry) : host_(host), pastry_(pastry) {}

  void send(PeerRef to, wire::Message message) override {
    pastry_.check_link(to);
    pastry_.send(to, std::move(message));
  }
  std::size_t backlog(PeerRef to) override { return pastry_.backlog(to); }
  std::size_t group_backlog(PeerRef to, const Id& group) override {
    return pastry_.group_backlog(to, group);
  }
  wire::LinkStatus link_status(PeerRef to) override { return pastry_.link_status(to); }
  wire::LinkProgress link_progress(PeerRef to) override { return pastry_.link_progress(to); }

  MonoTime now() const override { return host_.now(); }
  WallTime wall_now() const override { return host_.wall_now(); }
  Random& random() override { return host_.random(); }
  PeerTable& peers() override { return host_.peers(); }
  void wake_at(MonoTime deadline) override { host_.wake_at(deadline); }
  void after(Duration delay, std::function<void()> task) override {
    host_.after(delay, std::move(task));
  }
  void info(const std::string& text) override { host_.info(text); }
  void warn(const std::string& text) override { host_.warn(text); }

 private:
  wire::TaskEnv& host_;
  pastry::Pastry& pastry_;
};

}  // namespace canopy::peer
