#include "overlay/scribe/root/catch_up.hpp"

namespace canopy::scribe {

namespace {

constexpr Duration catch_up_pause_min = std::chrono::milliseconds(10);
// If all lasting leaves are new, there may be nobody to get states from. A node then stops waiting
// after so many search timeouts without copies.
constexpr int source_timeouts_max = 4;

}  // namespace

void CatchUp::activated() {
  if (!core_.config.maintenance || is_transient(core_.env.peers()[core_.self])) return;
  progress_ = std::make_unique<Progress>();
  progress_->started = core_.now();
  progress_->copies_seen_at = progress_->started;
  tick();
}

void CatchUp::tick() {
  Progress& progress = *progress_;
  const MonoTime now = core_.now();
  if (progress.awaited.empty()) {
    for (const pastry::Leaf& leaf : core_.pastry.lasting_leaves().all())
      progress.awaited.push_back(leaf.peer);
  }
  if (progress.awaited.empty() || now >= progress.started + core_.config.child_expiry) {
    progress_.reset();
    return;
  }
  const Duration timeout = core_.answer_time(core_.config.root_search_timeout);
  progress.ask_at = core_.start_timer(now + timeout);
  const wire::Peers silent = std::exchange(progress.silent, progress.awaited);
  for (const PeerRef peer : progress.awaited)
    core_.send(peer, wire::RootStateRequest{0, core_.env.peers().id(core_.self)});
  for (const PeerRef peer : silent) core_.pastry.suspect(peer);
}

void CatchUp::on_reply(PeerRef from, const wire::RootStateReply& reply) {
  if (!progress_) return;
  const bool was_asked = std::erase(progress_->silent, from) != 0;
  if (!was_asked) return;
  if (reply.owes_copies) {
    progress_->copies_seen_at = core_.now();
  } else {
    std::erase(progress_->awaited, from);
    if (!reply.catching_up) progress_->has_source = true;
  }
  advance();
}

void CatchUp::peer_failed(PeerRef peer) {
  if (!progress_) return;
  const bool was_awaited = std::erase(progress_->awaited, peer) != 0;
  if (!was_awaited) return;
  std::erase(progress_->silent, peer);
  advance();
}

void CatchUp::advance() {
  Progress& progress = *progress_;
  if (!progress.silent.empty()) return;
  const MonoTime now = core_.now();
  const Duration source_time = source_timeouts_max * core_.config.root_search_timeout;
  if (progress.awaited.empty() &&
      (progress.has_source || now >= progress.copies_seen_at + core_.answer_time(source_time))) {
    progress_.reset();
    return;
  }
  const Duration pause = catch_up_pause_min + (now - progress.started) / 2;
  progress.ask_at = core_.start_timer(std::min(progress.ask_at, now + pause));
}

}  // namespace canopy::scribe
