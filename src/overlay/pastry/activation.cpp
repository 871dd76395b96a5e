#include "overlay/pastry/activation.hpp"

namespace canopy::pastry {

bool Activation::member() const noexcept {
  return state_.active || (joiner_ && joiner_->step() == Joiner::Step::probing);
}

void Activation::become_active() {
  const std::unique_ptr<Joiner> joiner = std::move(joiner_);
  state_.active = true;
  state_.leaf_set_changed = false;
  if (joiner) {
    if (joiner->helper()) state_.send(joiner->helper(), wire::JoinDone{joiner->helper_nonce()});
    for (const Joiner::Measured& measured : joiner->measured()) {
      if (state_.departed.contains(measured.peer)) continue;
      // A later sample is better, as the first one includes the time to connect.
      if (!state_.proximity.round_trip(measured.peer))
        state_.measured(measured.peer, Duration(measured.distance_us));
      state_.offer_measured(measured.peer);
    }
  }
  if (state_.config.maintenance) maintenance_.start();
  application_.activated();
  forwarder_.release_held();
  if (!joiner) return;
  announce();
  for (const PeerRef peer : joiner->candidates()) measurer_.add(peer);
  newcomer_ = std::make_unique<Newcomer>(state_, prober_, measurer_, joiner->near_distance_us());
}

void Activation::advance_join() {
  check_join();
  measurer_.advance();
  if (newcomer_) {
    const bool is_done = newcomer_->advance();
    if (is_done) {
      newcomer_.reset();
      state_.trim_proximity();
      announce_rows();
    }
  }
  if (!joiner_) return;
  if (const auto reason = joiner_->take_stall()) application_.join_stalled(*reason);
}

// A joining node becomes active when all of its probes of possible leaves have ended (MSPastry).
void Activation::check_join() {
  if (!joiner_ || joiner_->step() != Joiner::Step::probing) return;
  if (prober_.outstanding(goal::leaves) != 0) return;
  if (state_.leaves.empty()) {
    joiner_->fail("none of the peers around this node's id answers");
  } else {
    become_active();
  }
}

// Reports the measured distance to each peer in this node's sets, which thereby learns of the node.
void Activation::announce() {
  const std::vector<PeerRef> known(state_.proximity.peers().begin(),
                                   state_.proximity.peers().end());
  for (const PeerRef peer : known) {
    const std::uint32_t distance = state_.proximity.distance(peer);
    if (distance == unknown_distance || !state_.holds(peer)) continue;
    state_.send(peer, wire::DistanceReport{distance});
  }
}

// Sends each row of the routing table to the peers in that row (MSPastry's constrained gossiping).
void Activation::announce_rows() {
  for (unsigned index = 0; index < state_.table.rows(); ++index) {
    const auto row = state_.table.row(index);
    wire::RowAnnounce announcement{{static_cast<std::uint8_t>(index), {}}};
    for (const auto& entry : row) announcement.row.peers.push_back(entry.peer);
    for (const auto& entry : row) state_.send(entry.peer, announcement);
    state_.counters.rows_announced += row.size();
  }
}

}  // namespace canopy::pastry
