#include "node/bootstrap/gone_peers.hpp"

#include <algorithm>
#include <utility>

namespace canopy::node {
namespace {

bool has_failed(const GonePeer& gone) { return gone.reason == GonePeer::Reason::failed; }

bool may_be_cut_off(const GonePeer& gone) { return is_vacancy(gone) && !gone.ended; }

int importance_of(const GonePeer& gone) {
  if (!has_failed(gone) || is_transient(gone.peer)) return 0;
  return gone.stores || may_be_cut_off(gone) ? 2 : 1;
}

}  // namespace

bool is_vacancy(const GonePeer& gone) {
  return has_failed(gone) && !is_transient(gone.peer) && !gone.replaced;
}

void GonePeers::set_stores(const Id& peer, bool stores) {
  storing_.erase(peer);
  if (storing_.size() >= storing_max)
    std::erase_if(storing_, [this](const Id& id) { return !neighbors_.contains(id); });
  if (stores) storing_.insert(peer);
}

void GonePeers::set_neighbors(std::set<Id> lasting, bool is_full, MonoTime now) {
  peers_ = list(now);
  neighbors_ = std::move(lasting);
  large_until_ = is_full ? never : std::min(large_until_, now + 2 * config_.detection_time);
}

void GonePeers::arrived(const PeerDescriptor& peer, MonoTime now) {
  const bool is_self = !std::exchange(has_arrived_, true);
  peers_ = list(now);
  const std::size_t absent = peers_.size();
  returned(peer);
  if (peers_.size() != absent || is_transient(peer) || is_large_ring(now)) return;
  // The latest absence goes first, so that later turnover does not explain a split away.
  for (auto gone = peers_.rbegin(); gone != peers_.rend(); ++gone) {
    if (gone->said_goodbye && !is_transient(gone->peer) && !std::exchange(gone->replaced, true))
      break;
    if (!is_vacancy(*gone) || gone->peer.incarnation >= peer.incarnation ||
        now > gone->since + short_memory)
      continue;
    gone->replaced = true;
    return;
  }
  if (newcomers_.size() == size_max) newcomers_.erase(newcomers_.begin());
  newcomers_.push_back({peer.incarnation, now, is_self});
}

void GonePeers::add(const PeerDescriptor& peer, GonePeer::Reason reason, MonoTime now) {
  peers_ = list(now);
  std::erase_if(peers_, [&](const GonePeer& gone) { return gone.peer.id == peer.id; });
  if (peers_.size() == size_max) peers_.erase(std::ranges::min_element(peers_, {}, importance_of));
  peers_.push_back({peer, reason, now, !is_transient(peer) && storing_.contains(peer.id)});
  peers_.back().said_goodbye = reason == GonePeer::Reason::left;
  if (is_transient(peer)) return;
  if (reason != GonePeer::Reason::failed) {
    // This peer's own arrival is kept, because the departure may have begun before it.
    if (!newcomers_.empty() && !newcomers_.back().is_self) newcomers_.pop_back();
  } else if (is_large_ring(now)) {
    judge_burst(now);
  } else {
    // If no neighbour is left, the newcomers were cut off with the peers that they seemed to
    // replace.
    for (GonePeer& gone : peers_)
      if (neighbors_.empty() && has_failed(gone) && now <= gone.since + 2 * config_.detection_time)
        gone.replaced = false;
    peers_.back().replaced = take_newcomer_for(peer, now);
  }
}

// Of the peers that arrived before the failure, only the last counts. The others were growth.
bool GonePeers::take_newcomer_for(const PeerDescriptor& failed, MonoTime now) {
  std::erase_if(newcomers_, [now](const Newcomer& one) { return one.since + overlap_max < now; });
  while (newcomers_.size() > 1 && newcomers_[1].since + config_.detection_time < now)
    newcomers_.erase(newcomers_.begin());
  const auto younger = std::ranges::find_if(
      newcomers_, [&](const Newcomer& one) { return one.incarnation > failed.incarnation; });
  if (younger == newcomers_.end() || neighbors_.empty()) return false;
  newcomers_.erase(younger);
  return true;
}

// In a large ring, replacements arrive out of sight. A split takes many neighbours at once.
void GonePeers::judge_burst(MonoTime now) {
  std::vector<GonePeer*> burst;
  for (GonePeer& gone : peers_)
    if (has_failed(gone) && !is_transient(gone.peer) &&
        now <= gone.since + 2 * config_.detection_time)
      burst.push_back(&gone);
  for (GonePeer* gone : burst) gone->replaced = 4 * burst.size() < neighbors_.size();
}

void GonePeers::set_ended(const Id& peer, bool ended) {
  for (GonePeer& gone : peers_)
    if (gone.peer.id == peer) gone.ended = ended;
}

void GonePeers::returned(const PeerDescriptor& peer) {
  std::erase_if(peers_, [&](const GonePeer& gone) {
    return gone.peer.id == peer.id || (has_failed(gone) && gone.peer.addresses == peer.addresses);
  });
}

bool GonePeers::forget(const Id& id, MonoTime declared) {
  for (GonePeer& gone : peers_) {
    if (gone.peer.id != id) continue;
    const bool was_failure =
        has_failed(gone) || (gone.reason == GonePeer::Reason::expired && !gone.said_goodbye);
    if (was_failure && gone.since <= declared) {
      gone.reason = GonePeer::Reason::forgotten;
      gone.since = declared;
    }
    return gone.reason == GonePeer::Reason::forgotten;
  }
  return false;
}

std::optional<MonoTime> GonePeers::outage_start(MonoTime now) const {
  for (const GonePeer& gone : list(now))
    if (has_failed(gone) && !gone.ended) return gone.since - config_.detection_time;
  return std::nullopt;
}

std::vector<GonePeer> GonePeers::list(MonoTime now) const {
  std::vector<GonePeer> current = peers_;
  const bool is_majority = std::ranges::count_if(peers_, may_be_cut_off) <= std::ssize(neighbors_);
  for (GonePeer& gone : current) {
    const bool is_over =
        has_failed(gone) ? now > gone.since + short_memory && (is_majority || !may_be_cut_off(gone))
                         : gone.reason == GonePeer::Reason::left;
    if (is_over && !gone.stores) gone.reason = GonePeer::Reason::expired;
  }
  std::erase_if(current, [now](const GonePeer& gone) {
    return !has_failed(gone) &&
           now > gone.since + (is_transient(gone.peer) ? short_memory : memory);
  });
  return current;
}

}  // namespace canopy::node
