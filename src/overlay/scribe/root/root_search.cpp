#include "overlay/scribe/root/root_search.hpp"

#include <algorithm>

#include "base/assert.hpp"
#include "overlay/scribe/common/group_name.hpp"
#include "overlay/scribe/common/routed.hpp"
#include "overlay/scribe/root/root_registry.hpp"

namespace canopy::scribe {

bool RootSearch::hold(const Id& id, const wire::RoutedBody& body) {
  const std::size_t bytes = wire::size_estimate(body);
  // It may be from before this process was stopped, as what drop_held() drops.
  if (core_.clock.is_stale(core_.now()) || !held_.has_room_for(bytes)) {
    ++core_.counters.publishes_shed;
    return false;
  }
  searches_[id].held.push_back(body);
  held_.take(bytes);
  return true;
}

bool RootSearch::start(const Id& id) {
  Search& search = searches_[id];
  if (search.nonce != 0) return true;  // under way
  search.nonce = ++last_search_nonce_;
  search.unanswered = core_.pastry.closest(id, core_.config.root_replicas);
  std::erase(search.unanswered, core_.self);
  if (search.unanswered.empty()) return false;
  search.deadline = core_.start_timer(core_.now() + core_.config.root_search_timeout);
  if (search.deadline == never) return false;
  for (const PeerRef peer : search.unanswered) {
    core_.send(peer, wire::RootStateRequest{search.nonce, id});
  }
  return true;
}

RootSearch::Search RootSearch::take(const Id& id) {
  const auto entry = searches_.find(id);
  CANOPY_ASSERT(entry != searches_.end());
  Search search = std::move(entry->second);
  searches_.erase(entry);
  give_back_room(search);
  return search;
}

void RootSearch::give_back_room(const Search& search) {
  for (const wire::RoutedBody& body : search.held) held_.give_back(wire::size_estimate(body));
}

const RootSearch::Search* RootSearch::on_reply(PeerRef from, const wire::RootStateReply& reply) {
  const auto entry = searches_.find(reply.group);
  if (entry == searches_.end() || entry->second.nonce != reply.nonce) return nullptr;
  Search& search = entry->second;
  if (std::erase(search.unanswered, from) == 0) return nullptr;
  const Duration bereft =
      std::min<Duration>(std::chrono::milliseconds(reply.bereft_for_ms), core_.config.child_expiry);
  others_bereft_until_ = std::max(others_bereft_until_, core_.now() + bereft);
  for (const wire::GroupState& state : reply.states) {
    if (state.group != reply.group ||
        !names(state.name, state.group, core_.pastry.config().id_bits)) {
      ++core_.counters.malformed;
      continue;
    }

    search.best = search.best ? merged(*search.best, state) : state;
  }
  return &search;
}

void RootSearch::drop_held() {
  for (auto& [id, search] : searches_) {
    core_.counters.publishes_shed += search.held.size();
    give_back_room(search);
    search.held.clear();
  }
}

std::vector<Id> RootSearch::peer_failed(PeerRef peer) {
  std::vector<Id> finished;
  for (auto& [id, search] : searches_) {
    if (std::erase(search.unanswered, peer) > 0 && search.unanswered.empty()) {
      finished.push_back(id);
    }
  }
  return finished;
}

std::vector<Id> RootSearch::due_by(MonoTime now) const {
  std::vector<Id> overdue;
  for (const auto& [id, search] : searches_) {
    if (search.deadline <= now) overdue.push_back(id);
  }
  return overdue;
}

MonoTime RootSearch::next_deadline() const {
  MonoTime next = never;
  for (const auto& [id, search] : searches_) next = std::min(next, search.deadline);
  return next;
}

void RootSearch::collect_peers(std::vector<PeerRef>& in_use) const {
  for (const auto& [id, search] : searches_) {
    in_use.insert(in_use.end(), search.unanswered.begin(), search.unanswered.end());
    for (const wire::RoutedBody& body : search.held) collect_peers_of(body, in_use);
  }
}

}  // namespace canopy::scribe
