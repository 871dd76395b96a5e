#include "overlay/interest/replicator.hpp"

#include <algorithm>

namespace canopy::interest {
namespace {

constexpr std::size_t askers_max = 1024;
constexpr std::size_t repairs_max = 64;  // owners asked at once
// Neighbours are asked in turn. Then all owners are asked for their versions, and have as long.
constexpr unsigned fetch_attempts = 8;
constexpr unsigned skipped_digests_max = 3;
// In heartbeats.
constexpr int older_peer_memory = 10;
constexpr int overtaken_patience = 2;

template <class Message>
bool parse(std::string_view bytes, Message& message) {
  return message.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
}

}  // namespace

void Replicator::start() {
  hold_until_ =
      host_.env.wake_after(host_.heartbeat() + 2 * host_.pastry.round_trips().for_answer());
  join();
  update_state();
}

void Replicator::join() {
  join_at_ = never;
  host_.scribe.join(table_group(), [this](boost::system::error_code error) {
    if (error) return on_detached(group_);
    changes_.remind();
    fetches_ = 0;
    fetch_table();
  });
}

void Replicator::on_detached(const Id& group) {
  if (group == group_ && !departed_) join_at_ = host_.env.wake_after(host_.heartbeat());
}

void Replicator::depart() {
  departed_ = true;
  join_at_ = fetch_at_ = repair_at_ = never;
  update_state();
}

void Replicator::when_loaded(std::function<void()> task) {
  if (!is_loading() && held_.empty()) return task();
  held_.push_back(std::move(task));
}

bool Replicator::is_loading() {
  if (awake_at_ != never && !departed_ && host_.env.now() > awake_at_ + host_.heartbeat() / 2) {
    awake_at_ = never;
    refresh_until_ =
        host_.env.wake_after(host_.heartbeat() + 2 * host_.pastry.round_trips().for_answer());
    fetches_ = 0;
    fetch_table();
  }
  return index_.state() == Index::State::loading || refresh_until_ != never;
}

void Replicator::review_restrictions() {
  if (singles_.review(without_rounds_.any())) {
    rounds_.set_suspended(singles_.is_in_use());
    rounds_have_ended_ = false;
    changes_.remind();
    hooks_.upkeep_changed();
  }
  changes_.set_restrictions({without_table_.any(), forbids_routes(), singles_.announces()});
  if (singles_.announces() && !announces_older_peer_) {
    changes_.when_confirmed([this] {
      rounds_have_ended_ = singles_.is_in_use();
      answer_askers();
    });
  }
  announces_older_peer_ = singles_.announces();
  const std::set<PeerRef>& announcers = table_.announcers_of_older_peers();
  if (announcers.size() > announcers.count(host_.self()) &&
      !std::exchange(rounds_have_ended_, true))
    answer_askers();
}

// Only a root can apply its limits on publish rates.
bool Replicator::forbids_routes() const {
  return without_routes_.any() || host_.scribe.access_control().limits_rates();
}

void Replicator::update_state() {
  using State = Index::State;
  const bool sees_older_peer = without_table_.any();
  review_restrictions();
  if (!loaded_ && !departed_ && host_.env.now() < hold_until_ &&
      !(sees_older_peer && hold_until_ != never))
    return;
  if (std::exchange(hold_until_, MonoTime{}) != MonoTime{} && !departed_) advertiser_.start();
  // With a limit on creators, only the root can say whether a name may be used.
  const bool usable = loaded_ && table_.is_usable() && !sees_older_peer && !host_.config.creators;
  index_.set_state(usable ? State::current : State::bypassed);
  if (const bool uses = usable && table_.allows_routes() && !forbids_routes();
      uses != index_.uses_routes()) {
    index_.set_uses_routes(uses);
    hooks_.upkeep_changed();
  }
  if (awake_at_ == never && index_.literal_routes() != 0)
    awake_at_ = host_.env.wake_after(host_.heartbeat() / 2);
  if (refresh_until_ != never && !departed_ && host_.env.now() < refresh_until_) return;
  refresh_until_ = never;
  for (const auto& task : std::exchange(held_, {})) task();
}

void Replicator::on_link(PeerRef peer, std::optional<std::uint64_t> features) {
  for (OlderPeers* older : {&without_table_, &without_routes_, &without_rounds_}) {
    if (features && (*features & older->feature) == 0) {
      older->linked.insert(peer);
      older->until = never;
      update_state();
    } else if (older->linked.erase(peer) != 0 && older->linked.empty()) {
      older->until = host_.env.wake_after(older_peer_memory * host_.heartbeat());
    }
  }
}

// --- Updates ---

bool Replicator::defers_ack(const wire::Multicast& message) const {
  pb::Round round;
  return message.group == group_ && message.count == 1 && parse(message.body.view(), round) &&
         round.is_request();
}

bool Replicator::on_multicast(const wire::Multicast& message) {
  if (message.group != group_) return false;
  pb::Round round;
  if (message.count == 1 && parse(message.body.view(), round)) {
    if (round.updates().empty()) apply_serialized(message.body.view());  // a single update
    on_round(message.id, round);
  }
  if (message.asking.asker) {
    host_.scribe.expect_replies(message, 1);
    changes_.when_confirmed([this, id = message.id] { host_.scribe.decline(id); });
  }
  return true;
}

void Replicator::on_round(const wire::MessageId& id, const pb::Round& round) {
  for (const std::string& update : round.updates()) apply_serialized(update);
  const std::uint64_t own_mark = host_.own_mark();
  for (const pb::Suspicion& suspicion : round.suspicions())
    if (suspicion.owner() == own_mark) changes_.on_suspicion(suspicion);
  if (round.is_request()) changes_.when_confirmed([this, id] { host_.scribe.acknowledge(id); });
  if (round.has_digest()) {
    // In an overloaded ring, most of the difference is still on its way.
    if (liveness_.on_digest(round.digest()) && parent() && loaded_ && !departed_ &&
        (rounds_.slowness() == 1 || ++skipped_digests_ % skipped_digests_max == 0)) {
      pb::Frame frame;
      (*frame.mutable_fetch() = table_.versions()).set_wants_unlisted(true);
      host_.send(parent(), frame);
    }
    hooks_.digest();
  }
  update_state();
}

void Replicator::apply_serialized(std::string_view bytes) {
  pb::Update update;
  if (!parse(bytes, update)) return;
  if (update.has_created()) names_.take(update.created());
  apply(update);
  if (update.asks_owners()) changes_.remind();
}

void Replicator::apply(const pb::Update& update, PeerRef from) {
  const PeerRef owner = table_.owner_of(update);
  // An earlier process with this peer's name is an owner like any other.
  if (!owner) return;
  liveness_.note_update();
  if (owner == host_.self()) return;
  const bool is_partial = update.pages() != 0 && !update.has_routes() && from != owner;
  const Table::News news = table_.apply(owner, update, host_.env.now(), is_partial);
  advertiser_.on_news(news);
  for (const pb::Filter& ended : update.ended()) advertiser_.cover_ended(ended);
  hooks_.news(news, !from || from == owner);
  if (table_.behind().empty() || (update.pages() == 0 && table_.behind().contains(owner)))
    repairs_ = 0;
  // A change that was overtaken arrives in a moment.
  if (!table_.behind().empty() && repair_at_ == never)
    repair_at_ = host_.env.wake_after(host_.heartbeat() / 20);
}

// If this peer's branch was cut off, its parent has what it missed. If two trees have merged, only
// the owners do.
void Replicator::on_lost(const Id& group) {
  if (group != group_ || departed_) return;
  changes_.remind(true);
  if (fetch_at_ != never) return;
  fetches_ = 0;
  fetch_table();
}

// --- Fetching ---

// The parent comes first, because it has every update that this peer's membership came too late
// for.
void Replicator::fetch_table() {
  fetch_at_ = never;
  wire::Peers candidates;
  if (parent()) candidates.push_back(parent());
  for (const PeerRef leaf : host_.pastry.closest(group_, fetch_attempts))
    if (leaf != host_.self()) candidates.push_back(leaf);
  if (candidates.empty()) return set_loaded();
  // When many peers start together, most of a root's neighbours are waiting for it.
  if (is_awaited_root()) {
    const wire::Peers children = host_.scribe.view(group_).value_or(scribe::GroupView{}).children;
    candidates.insert(candidates.end(), children.begin(), children.end());
    std::stable_partition(candidates.begin(), candidates.end(), [this](PeerRef peer) {
      return !askers_.contains(peer) && !sources_.contains(peer);
    });
  }
  std::erase_if(candidates, [this](PeerRef peer) { return without_table_.linked.contains(peer); });

  if (candidates.empty()) fetches_ = std::max(fetches_, fetch_attempts);
  if (fetches_ >= 2 * fetch_attempts && table_.behind().empty()) return set_loaded();
  if (fetches_ == fetch_attempts) changes_.ask_owners();
  if (fetches_ < fetch_attempts) {
    const PeerRef source = candidates[is_awaited_root() ? 0 : fetches_ % candidates.size()];
    pb::Frame frame;
    *frame.mutable_fetch() = table_.versions();
    names_.describe(*frame.mutable_fetch()->mutable_names());
    sources_.try_emplace(source, 0);
    host_.send(source, frame);
  }
  fetch_at_ = host_.env.wake_after(fetch_pause());
  ++fetches_;
}

// In a large ring, a late answer more likely means load, to which each request adds a whole table.
Duration Replicator::fetch_pause() const {
  const Duration usual = host_.heartbeat() / 4;
  if (host_.is_small_ring() || fetches_ >= fetch_attempts) return usual;
  if (is_awaited_root()) return usual / 4 + host_.pastry.round_trips().for_answer();
  return usual * (1 << std::min(fetches_ + (rounds_.slowness() > 1 ? 2 : 0), 3U));
}

bool Replicator::is_awaited_root() const {
  return !loaded_ && !host_.is_small_ring() && host_.scribe.is_root(group_);
}

PeerRef Replicator::parent() const { return host_.scribe.parent(group_); }

// In a large ring, only the root needs links to the owners. The others ask their parents, which
// are catching up at the same time. A root without a table does not wait, because all wait for it.
void Replicator::repair() {
  const bool is_urgent = std::exchange(repairs_from_owners_, false) || host_.is_small_ring() ||
                         singles_.is_in_use() || is_awaited_root();
  const bool asks_owners = is_urgent || host_.scribe.is_root(group_);
  // Under load, an overtaken change takes long. Fetching it would cost every peer a copy of all
  // entries of its owner.
  const std::set<PeerRef> behind = table_.behind_since(
      is_urgent ? never
                : host_.env.now() - overtaken_patience * rounds_.slowness() * host_.heartbeat());
  repair_at_ = table_.behind().empty() ? never : host_.env.now() + host_.heartbeat() / 2;
  if (behind.empty()) return;
  pb::Frame frame;
  if (!asks_owners) {
    *frame.mutable_fetch() = table_.versions(behind);
    if (parent()) host_.send(parent(), frame);
    const Duration pause = host_.heartbeat() / 8 * (1 << std::min(repairs_++, 4U));
    repair_at_ = host_.env.now() + host_.env.random().jittered(pause, 0.25);
    return;
  }
  // They take turns, so that owners that have died do not keep the others waiting.
  frame.mutable_fetch()->set_own_only(true);
  auto next = behind.upper_bound(last_repaired_);
  for (std::size_t left = std::min(behind.size(), repairs_max); left > 0; --left) {
    if (next == behind.end()) next = behind.begin();
    host_.send(last_repaired_ = *next++, frame);
  }
  repair_at_ = host_.env.now() + host_.heartbeat() / (behind.size() > repairs_max ? 4 : 1);
}

void Replicator::on_frame(PeerRef from, const pb::Frame& frame) {
  const auto source = sources_.find(from);
  if (names_.on_frame(from, frame)) {
    if (source != sources_.end() && frame.has_names())
      fetch_at_ = host_.env.wake_after(host_.heartbeat());  // many records take their time
  } else if (frame.has_page() && frame.page().pages() != 0) {
    if (source != sources_.end()) {
      ++source->second;
      fetch_at_ = host_.env.wake_after(host_.heartbeat());  // a large table takes its time
    }
    apply(frame.page(), from);
  } else if (frame.has_change()) {
    apply(frame.change(), from);
  } else if (frame.has_gossip()) {
    apply(frame.gossip(), from);
    if (table_.note_gossip(frame.gossip())) {
      host_.gossip(frame);
      repairs_from_owners_ = !table_.behind().empty() && !departed_;  // the parent may have failed
      if (repairs_from_owners_) repair_at_ = host_.env.wake_after({});
    }
  } else if (frame.has_unlisted()) {
    if (from == parent()) table_.set_unlisted(frame.unlisted());
  } else if (frame.has_fetched() && source != sources_.end()) {
    if (std::exchange(source->second, 0) >= frame.fetched()) set_loaded();
  } else if (frame.has_fetch()) {
    const pb::Fetch& fetch = frame.fetch();
    if (may_answer(from) || fetch.own_only() || fetch.known_only()) return answer(from, fetch);
    if (askers_.size() < askers_max) askers_[from] = fetch;
    // It may have become the root during a long pause, and not because pages are arriving.
    if (is_awaited_root() && fetch_at_ != never &&
        std::ranges::all_of(sources_, [](const auto& one) { return one.second == 0; }))
      fetch_at_ = std::min(fetch_at_, host_.env.wake_after(fetch_pause()));
  }
  update_state();
}

bool Replicator::may_answer(PeerRef asker) const {
  return loaded_ && (rounds_have_ended_ || !without_rounds_.linked.contains(asker));
}

void Replicator::answer_askers() {
  std::erase_if(askers_, [this](const auto& asker) {
    if (may_answer(asker.first)) answer(asker.first, asker.second);
    return may_answer(asker.first);
  });
}

void Replicator::answer(PeerRef to, const pb::Fetch& fetch) {
  // The answer to an earlier request is still on its way.
  if (host_.pastry.group_backlog(to, Id{}) > 2 * host_.config.window_usual) return;
  if (fetch.has_names()) names_.answer(to, fetch.names());
  std::vector<pb::Update> pages =
      table_.pages_for(fetch, host_.env.now(), liveness_.silent_rounds_max());
  pb::Frame frame;
  for (pb::Update& page : pages) {
    *frame.mutable_page() = std::move(page);
    host_.send(to, frame);
  }
  if (fetch.own_only() || fetch.known_only()) return;
  if (fetch.wants_unlisted()) {
    *frame.mutable_unlisted() = table_.unlisted_among(fetch);
  } else {
    frame.set_fetched(static_cast<std::uint32_t>(pages.size()));
  }
  host_.send(to, frame);
}

void Replicator::set_loaded() {
  loaded_ = true;
  fetch_at_ = refresh_until_ = never;
  sources_.clear();
  answer_askers();
  update_state();
}

void Replicator::tick() {
  const MonoTime now = host_.env.now();
  if (now >= awake_at_) {
    is_loading();
    awake_at_ = never;
  }
  if (now >= join_at_) join();
  if (now >= fetch_at_) fetch_table();
  if (now >= repair_at_) repair();
  if (!departed_) liveness_.tick();
  for (OlderPeers* older : {&without_table_, &without_routes_, &without_rounds_})
    if (now >= older->until) older->until = never;
  update_state();
  host_.env.wake_at(std::min({join_at_, fetch_at_, repair_at_, awake_at_, refresh_until_,
                              without_table_.until, without_routes_.until, without_rounds_.until,
                              hold_until_ > now ? hold_until_ : never}));
}

}  // namespace canopy::interest
