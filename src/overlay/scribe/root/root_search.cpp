#include "overlay/scribe/root/root_search.hpp"

#include <algorithm>
#include <set>
#include <utility>

#include "base/assert.hpp"
#include "base/find.hpp"
#include "overlay/scribe/common/group_name.hpp"
#include "overlay/scribe/recovery/records.hpp"
#include "overlay/scribe/root/replica_placement.hpp"

namespace canopy::scribe {

namespace {

constexpr int search_timeouts_max = 16;
constexpr int rival_timeouts_max = 6;      // less than a publisher waits
constexpr std::uint32_t traces_max = 128;  // half of what Pastry allows
constexpr int first_pause_share = 20;      // of a search timeout

// A request or anycast must not reach a member after its sender has given it up.
bool is_awaited(const wire::RoutedBody& body, Duration held_for) {
  std::uint32_t within_ms = 0;
  if (const auto* anycast = get_if<wire::Anycast>(&body)) within_ms = anycast->within_ms;
  if (const auto* publish = get_if<wire::Publish>(&body)) within_ms = publish->reply_within_ms;
  return within_ms == 0 || held_for < std::chrono::milliseconds(within_ms);
}

}  // namespace

Duration RootSearch::patience() const {
  return core_.operation_time(search_timeouts_max * core_.config.root_search_timeout);
}

void RootSearch::arrived() { newcomer_until_ = core_.now() + patience(); }

void RootSearch::handover_received() {
  if (!is_newcomer()) return;
  handover_at_ = core_.now();
  arrived();
}

bool RootSearch::rings_are_merging() const {
  return core_.config.maintenance && core_.now() < peer_returned_at_ + patience();
}

bool RootSearch::links_may_lag() const {
  return core_.config.maintenance && core_.now() < peer_returned_at_ + core_.config.child_expiry;
}

bool RootSearch::may_trace() const { return traces_ < traces_max; }

void RootSearch::trace(const Id& id, std::function<void(PeerRef)> done) {
  ++traces_;
  // A trace that fails is repeated. The time for an operation would be far too long after an
  // outage, when late answers make the ring look distant.
  core_.pastry.trace(id, core_.retry_interval(), [this, done = std::move(done)](const auto& hops) {
    --traces_;
    const bool found = hops && !hops->empty() && hops->back() != core_.self;
    done(found ? hops->back() : PeerRef{});
  });
}

// Whether the other side of a partition seems to have a root that this node has not met yet.
bool RootSearch::expects_rival(const Id& id, const Search& search, const RootRecord* record) const {
  const Duration limit =
      core_.operation_time(rival_timeouts_max * core_.config.root_search_timeout);
  if (!rings_are_merging() || core_.now() >= search.started + limit) return false;
  const bool is_root = record && record->is_own();
  if (search.early || (is_root && !core_.pastry.is_root(id))) return true;
  return search.best && !search.best->deleted() &&
         (!is_root || search.best->epoch > record->state.epoch);
}

// While handovers keep coming, an answer may be queued behind them on a slow link.
MonoTime RootSearch::give_up_at(const Search& search) const {
  const MonoTime latest = search.started + std::max(core_.config.child_expiry, patience());
  return std::min(std::max(search.started, handover_at_) + patience(), latest);
}

bool RootSearch::hold(const Id& id, const wire::RoutedBody& body) {
  const std::size_t bytes = wire::size_estimate(body);
  // It may be from before this process was stopped, as what drop_held() drops.
  if (core_.clock.is_stale(core_.now()) || !held_.has_room_for(bytes)) {
    ++core_.counters.publishes_shed;
    return false;
  }
  searches_[id].held.push_back(body);
  searches_[id].held_since.push_back(core_.now());
  held_.take(bytes);
  return true;
}

bool RootSearch::start(const Id& id, PeerRef lost_root) {
  Search& search = searches_[id];
  if (lost_root) search.lost_root = lost_root;
  if (search.nonce != 0) return true;  // under way
  search.started = core_.now();
  search.pause = core_.config.root_search_timeout / first_pause_share;
  return begin_round(id, search);
}

bool RootSearch::begin_round(const Id& id, Search& search) {
  search.nonce = ++last_search_nonce_;
  search.asked = holders_of(core_, id);
  if (search.wide) {
    for (const auto* leaves : {&core_.pastry.leaf_set(), &core_.pastry.lasting_leaves()})
      for (const pastry::Leaf& leaf : leaves->all())
        if (!has_peer(search.asked, leaf.peer)) search.asked.push_back(leaf.peer);
  }
  search.unanswered = search.asked;
  search.caught_up.clear();
  search.overdue = false;
  std::erase(search.unanswered, core_.self);
  search.wait = core_.answer_time(core_.config.root_search_timeout);
  search.early = rings_are_merging() && core_.pastry.expects_leaves();
  if (!search.unanswered.empty()) return ask(id, search);
  search.paused = search.early;
  return search.paused && wait_for(id, search, search.pause);
}

// Starts the search's timer, and doubles `span` for the next time.
bool RootSearch::wait_for(const Id& id, const Search& search, Duration& span) {
  const MonoTime deadline = core_.now() + std::exchange(span, 2 * span);
  return core_.start_timer(timers_, id, std::min(deadline, give_up_at(search)));
}

bool RootSearch::ask(const Id& id, Search& search) {
  if (!wait_for(id, search, search.wait)) return false;
  for (const PeerRef peer : search.unanswered) {
    core_.send(peer, wire::RootStateRequest{search.nonce, id});
  }
  return true;
}

// A change is acknowledged only when all keepers have it.
bool RootSearch::has_heard_a_keeper(const Id& id, const Search& search) const {
  return std::ranges::any_of(keepers_of(core_, id), [&](PeerRef keeper) {
    return keeper == core_.self ? has_caught_up() : has_peer(search.caught_up, keeper);
  });
}

bool RootSearch::has_asked_all_holders(const Id& id, const Search& search) const {
  return std::ranges::all_of(holders_of(core_, id),
                             [&](PeerRef holder) { return has_peer(search.asked, holder); });
}

bool RootSearch::go_on(const Id& id, const RootRecord* record) {
  Search& search = searches_.at(id);
  const bool is_root = record && record->is_own();
  const bool is_uninformed = !is_root && !has_heard_a_keeper(id, search);
  const bool ring_has_changed =
      is_newcomer() || rings_are_merging() || core_.now() < peer_failed_at_ + patience();
  const bool may_exist = !is_root && (record || search.best || ring_has_changed || is_uninformed);
  const bool has_rival = expects_rival(id, search, record);
  if (!may_exist && !has_rival) return false;
  if (core_.now() >= give_up_at(search)) {
    if (!is_uninformed) return false;
    drop_held(search);
    search.nonce = 0;
    return start(id, {});
  }
  if (!search.unanswered.empty()) {
    search.overdue = true;
    // Repeated questions would only add to the backlog of a link that is busy with handovers.
    const bool busy =
        core_.now() < handover_at_ + core_.answer_time(core_.config.root_search_timeout);
    return busy ? wait_for(id, search, search.wait) : ask(id, search);
  }
  if (std::exchange(search.paused, false) || !has_asked_all_holders(id, search))
    return begin_round(id, search);
  if (std::exchange(search.moving, false) || has_rival || is_uninformed) {
    search.paused = true;
    if (has_rival || is_uninformed)
      search.pause = std::min(search.pause, core_.config.root_search_timeout / 2);
    return wait_for(id, search, search.pause);
  }
  // If several peers have arrived together, the root may no longer be among the closest.
  const bool knows_more = core_.pastry.leaf_set().all().size() >= core_.config.root_replicas;
  return is_newcomer() && knows_more && !std::exchange(search.wide, true) &&
         begin_round(id, search);
}

void RootSearch::prolong(const Id& id) {
  searches_.at(id).paused = true;
  core_.start_timer(timers_, id, core_.now() + core_.config.root_search_timeout / 4);
}

bool RootSearch::awaits_order_ends(const Id& id, const wire::Peers& publishers) {
  Search& search = searches_.at(id);
  const auto is_missing = [&](PeerRef peer) {
    return peer != core_.self && !search.order_ends.contains(peer);
  };
  if (search.publishers_asked_at == never) {
    search.publishers_asked_at = core_.now();
    const wire::RecoveryData question{
        .group = id, .body = recovery::encode(recovery::OrderEnd{}), .urgent = true};
    for (const PeerRef peer : publishers)
      if (is_missing(peer) && !core_.pastry.suspected(peer)) core_.send(peer, question);
  }
  const Duration patience = core_.answer_time(core_.config.heartbeat_interval / 4);
  return core_.now() < search.publishers_asked_at + patience &&
         std::ranges::any_of(publishers, is_missing);
}

void RootSearch::note_order_end(const Id& id, PeerRef publisher,
                                std::optional<wire::Position> end) {
  const auto found = searches_.find(id);
  if (found != searches_.end() && found->second.publishers_asked_at != never)
    found->second.order_ends[publisher] = end;
}

std::vector<Id> RootSearch::all() const {
  std::vector<Id> ids;
  ids.reserve(searches_.size());
  for (const auto& [id, search] : searches_) ids.push_back(id);
  return ids;
}

RootSearch::Search RootSearch::take(const Id& id) {
  const auto entry = searches_.find(id);
  CANOPY_ASSERT(entry != searches_.end());
  Search search = std::move(entry->second);
  searches_.erase(entry);
  timers_.cancel(id);
  give_back_room(search);
  std::vector<wire::RoutedBody> awaited;
  for (std::size_t i = 0; i < search.held.size(); ++i) {
    if (is_awaited(search.held[i], core_.now() - search.held_since[i]))
      awaited.push_back(std::move(search.held[i]));
  }
  search.held = std::move(awaited);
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
  if (!reply.catching_up) search.caught_up.push_back(from);
  const Duration suspect_for =
      std::min<Duration>(std::chrono::milliseconds(reply.bereft_for_ms), core_.config.child_expiry);
  others_suspect_until_ = std::max(others_suspect_until_, core_.now() + suspect_for);
  for (const wire::GroupState& state : reply.states) {
    if (state.group != reply.group ||
        !names(state.name, state.group, core_.pastry.config().id_bits)) {
      ++core_.counters.malformed;
      continue;
    }
    if (ReignEnd::of(state) && !reply.handover) search.moving = true;
    search.best = search.best ? merged(*search.best, state) : state;
  }
  return &search;
}

void RootSearch::drop_held() {
  for (auto& [id, search] : searches_) drop_held(search);
}

void RootSearch::drop_held(Search& search) {
  core_.counters.publishes_shed += search.held.size();
  give_back_room(search);
  search.held.clear();
  search.held_since.clear();
}

void RootSearch::probe_silent_peers(const std::vector<Id>& groups) {
  std::set<PeerRef> silent;
  for (const Id& id : groups)
    if (const Search* search = find_mapped(searches_, id); search && search->overdue)
      silent.insert(search->unanswered.begin(), search->unanswered.end());
  for (const PeerRef peer : silent) core_.pastry.suspect(peer);
}

std::vector<Id> RootSearch::peer_failed(PeerRef peer) {
  peer_failed_at_ = core_.now();
  std::vector<Id> finished;
  for (auto& [id, search] : searches_) {
    if (std::erase(search.unanswered, peer) == 0) continue;
    search.moving = true;  // it may have handed over to a peer that had answered before
    if (search.unanswered.empty()) finished.push_back(id);
  }
  return finished;
}

}  // namespace canopy::scribe
