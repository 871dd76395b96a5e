// The parts of a peer that keep the interest table, on a MiniNet.
#pragma once

#include "overlay/delivery/parts.hpp"
#include "overlay/scribe/mini_net.hpp"

namespace canopy::delivery {

struct TablePeer final : scribe::test::UpperLayer {
  explicit TablePeer(scribe::test::Box& host) : box(host) {
    box.upper = this;
    peer.start();
  }

  void tick() override { peer.tick(); }
  void multicast(const wire::Multicast& message) override {
    if (!ignores(message)) peer.on_multicast(message);
  }
  bool defers_ack(const wire::Multicast& message) override {
    return !ignores(message) && peer.defers_ack(message);
  }
  void lost(const Id& group, std::uint64_t /*count*/, LossCause /*cause*/) override {
    peer.on_lost(group);
  }
  bool anycast(const wire::Anycast& /*message*/) override { return false; }
  void detached(const Id& /*group*/, boost::system::error_code /*reason*/) override {}
  void interest_data(PeerRef from, const wire::InterestData& data) override {
    peer.on_data(from, data);
  }

  bool ignores(const wire::Multicast& message) const {
    return ignores_rounds && message.group == interest::table_group_id();
  }

  scribe::test::Box& box;
  bool ignores_rounds = false;  // but acknowledges them
  int missed = 0;
  Parts peer{{box.net.config.scribe, box.peer->pastry(), box.scribe(), box},
             std::make_shared<interest::Index>(),
             {[this](std::uint64_t) { ++missed; }, [this](const Id&) { ++missed; }},
             {[] { return WallTime(); }, [](const auto&, bool) {}}};
};

}  // namespace canopy::delivery
