#include "overlay/interest/replicator.hpp"

#include <algorithm>

#include "overlay/wire/durable_messages.hpp"

namespace canopy::interest {
namespace {

constexpr std::size_t deferred_fetches_max = 1024;
constexpr std::size_t repairs_max = 64;  // This many owners are asked at once.
// A fetch goes to this many neighbours in turn. If none answers, all owners are asked for their
// versions, and get as many pauses to answer.
constexpr unsigned fetch_attempts = 8;
// Under overload, only one in this many differing digests leads to a comparison with the parent.
constexpr unsigned skipped_digests_max = 3;
constexpr int overtaken_wait = 2;  // A missing change has this many heartbeats to arrive by itself.
// A publisher without the table skips patterns, which are told of that loss when it arrives.
constexpr int loading_heartbeats_max = 10;

}  // namespace

void Replicator::start() {
  hold_until_ = host_.env.now() + loading_heartbeats_max * host_.heartbeat();
  announce_at_ =
      host_.env.wake_after(host_.heartbeat() + 2 * host_.pastry.round_trips().for_answer());
  join();
  update_state();
}

void Replicator::join() {
  join_at_ = never;
  host_.scribe.join(table_group(), [this](boost::system::error_code error) {
    if (error) {
      on_detached(group_);
      return;
    }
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
  join_at_ = never;
  fetch_at_ = never;
  repair_at_ = never;
  update_state();
}

void Replicator::when_loaded(std::function<void()> task) {
  if (!is_loading() && held_.empty()) {
    task();
  } else {
    held_.push_back(std::move(task));
  }
}

// This process has been paused if a tick was due, but it has handled nothing for half a heartbeat.
// A tick that only waits behind messages does not count. The changes that a fetch would bring are
// among those messages, so it would just lengthen the backlog.
void Replicator::refresh_after_pause() {
  if (awake_at_ == never || departed_) return;
  const MonoTime now = host_.env.now();
  const MonoTime awake_at = std::max(awake_at_, std::exchange(active_at_, now));
  if (now <= awake_at + host_.heartbeat() / 2) return;
  awake_at_ = never;
  refresh_until_ =
      host_.env.wake_after(host_.heartbeat() + 2 * host_.pastry.round_trips().for_answer());
  fetches_ = 0;
  fetch_table();
}

bool Replicator::is_loading() {
  refresh_after_pause();
  return index_.state() == Index::State::loading || refresh_until_ != never;
}

// Derives the state of the Index from the table, and releases the waiting tasks.
void Replicator::update_state() {
  using State = Index::State;
  // Only a root can apply its limits on publish rates.
  const bool forbids_routes = host_.scribe.access_control().limits_rates();
  changes_.set_forbids_routes(forbids_routes);
  const auto waits_until = [this](MonoTime limit) {
    return !loaded_ && !departed_ && host_.env.now() < limit;
  };
  if (waits_until(announce_at_)) return;
  const bool was_silent = announce_at_ != MonoTime{};
  announce_at_ = {};
  if (was_silent && !departed_) advertiser_.start();
  if (waits_until(hold_until_)) return;
  hold_until_ = {};
  // With a limit on creators, only the root can say whether a name may be used.
  const bool usable = loaded_ && table_.is_usable() && !host_.config.creators;
  index_.set_state(usable ? State::current : State::guarded);
  if (const bool uses = usable && table_.allows_routes() && !forbids_routes;
      uses != index_.uses_routes()) {
    index_.set_uses_routes(uses);
    hooks_.routes_changed();
  }
  if (awake_at_ == never && index_.literal_routes() != 0)
    awake_at_ = host_.env.wake_after(host_.heartbeat() / 2);
  if (refresh_until_ != never && !departed_ && host_.env.now() < refresh_until_) return;
  refresh_until_ = never;
  for (const auto& task : std::exchange(held_, {})) task();
}

// --- Updates ---

bool Replicator::defers_ack(const wire::Multicast& message) const {
  pb::Round round;
  return message.group == group_ && message.count == 1 &&
         durable::parse(message.body.view(), round) && round.is_request();
}

bool Replicator::on_multicast(const wire::Multicast& message) {
  if (message.group != group_) return false;
  pb::Round round;
  if (message.count == 1 && durable::parse(message.body.view(), round)) on_round(message.id, round);
  return true;
}

void Replicator::on_round(const wire::MessageId& id, const pb::Round& round) {
  for (const std::string& update : round.updates()) apply_serialized(update);
  const std::uint64_t own_mark = host_.own_mark();
  for (const pb::Suspicion& suspicion : round.suspicions())
    if (suspicion.owner() == own_mark) changes_.on_suspicion(suspicion);
  if (round.is_request()) changes_.when_confirmed([this, id] { host_.scribe.acknowledge(id); });
  if (round.has_digest()) {
    const bool differs = liveness_.on_digest(round.digest());
    if (differs && parent() && loaded_ && !departed_) compare_with_parent();
    hooks_.digest();
  }
  update_state();
}

void Replicator::compare_with_parent() {
  // In an overloaded ring, most of the difference is still on its way.
  if (rounds_.slowness() != 1) {
    ++skipped_digests_;
    if (skipped_digests_ % skipped_digests_max != 0) return;
  }
  pb::Frame frame;
  *frame.mutable_fetch() = table_.versions();
  frame.mutable_fetch()->set_wants_unlisted(true);
  host_.send(parent(), frame);
}

void Replicator::apply_serialized(std::string_view bytes) {
  pb::Update update;
  if (!durable::parse(bytes, update)) return;
  if (update.has_created()) names_.take(update.created());
  apply(update);
  if (update.asks_owners()) changes_.remind();
}

// `from` is empty for an update that came through the table's group.
void Replicator::apply(const pb::Update& update, PeerRef from) {
  const PeerRef owner = table_.owner_of(update);
  if (!owner) return;
  liveness_.note_update();
  // An earlier process with this peer's name has another ref, and is an owner like any other.
  if (owner == host_.self()) return;
  const Table::News news = table_.apply(owner, update, host_.env.now());
  advertiser_.on_news(news);
  for (const pb::Filter& ended : update.ended()) advertiser_.report_ended(ended);
  hooks_.news(news, !from || from == owner);
  if (table_.behind().empty() || (update.pages() == 0 && table_.behind().contains(owner)))
    repairs_ = 0;
  // The repair waits a moment, because a change that was only overtaken is about to arrive.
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

// Asks the next candidate for what this table lacks. The parent comes first, because it has every
// update that was multicast before this peer joined.
void Replicator::fetch_table() {
  fetch_at_ = never;
  wire::Peers candidates;
  if (parent()) candidates.push_back(parent());
  for (const PeerRef leaf : host_.pastry.closest(group_, fetch_attempts))
    if (leaf != host_.self()) candidates.push_back(leaf);
  if (candidates.empty()) {
    set_loaded();
    return;
  }
  // When many peers start together, most of a root's neighbours are waiting for its table. It
  // therefore prefers the peers that have neither asked it nor been asked.
  if (is_awaited_root()) {
    const wire::Peers children = host_.scribe.view(group_).value_or(scribe::GroupView{}).children;
    candidates.insert(candidates.end(), children.begin(), children.end());
    std::stable_partition(candidates.begin(), candidates.end(), [this](PeerRef peer) {
      return !deferred_fetches_.contains(peer) && !sources_.contains(peer);
    });
  }

  if (fetches_ >= 2 * fetch_attempts && table_.behind().empty()) {
    set_loaded();
    return;
  }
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

// Whether this peer is the root of a large ring's table group, and has no table for its children.
bool Replicator::is_awaited_root() const {
  return !loaded_ && !host_.is_small_ring() && host_.scribe.is_root(group_);
}

PeerRef Replicator::parent() const { return host_.scribe.parent(group_); }

// Fetches the changes that the table has missed. In a large ring, only the root opens links to the
// owners. The others ask their parents, which are catching up at the same time. A root without a
// table does not wait for overtaken changes, because all peers wait for it.
void Replicator::repair() {
  const bool is_urgent = repairs_from_owners_ || host_.is_small_ring() || is_awaited_root();
  repairs_from_owners_ = false;
  const bool asks_owners = is_urgent || host_.scribe.is_root(group_);
  // Under load, an overtaken change takes long. Fetching it would cost every peer a copy of all
  // entries of its owner.
  const std::set<PeerRef> behind = table_.behind_since(
      is_urgent ? never
                : host_.env.now() - overtaken_wait * rounds_.slowness() * host_.heartbeat());
  repair_at_ = table_.behind().empty() ? never : host_.env.now() + host_.heartbeat() / 2;
  if (behind.empty()) return;
  pb::Frame frame;
  if (!asks_owners) {
    *frame.mutable_fetch() = table_.versions(behind);
    if (parent()) host_.send(parent(), frame);
    const Duration pause = host_.heartbeat() / 8 * (1 << std::min(repairs_, 4U));
    ++repairs_;
    repair_at_ = host_.env.now() + host_.env.random().jittered(pause, 0.25);
    return;
  }
  // The owners take turns, so that those that have died do not keep the others waiting.
  frame.mutable_fetch()->set_own_only(true);
  auto next = behind.upper_bound(last_repaired_);
  for (std::size_t left = std::min(behind.size(), repairs_max); left > 0; --left) {
    if (next == behind.end()) next = behind.begin();
    last_repaired_ = *next;
    ++next;
    host_.send(last_repaired_, frame);
  }
  repair_at_ = host_.env.now() + host_.heartbeat() / (behind.size() > repairs_max ? 4 : 1);
}

void Replicator::on_frame(PeerRef from, const pb::Frame& frame) {
  const auto source = sources_.find(from);
  // Many records or a large table take time, so each part that arrives postpones the next attempt.
  if (names_.on_frame(from, frame)) {
    if (source != sources_.end() && frame.has_names())
      fetch_at_ = host_.env.wake_after(host_.heartbeat());
  } else if (frame.has_page() && frame.page().pages() != 0) {
    if (source != sources_.end()) {
      ++source->second;
      fetch_at_ = host_.env.wake_after(host_.heartbeat());
    }
    apply(frame.page(), from);
  } else if (frame.has_change()) {
    apply(frame.change(), from);
  } else if (frame.has_gossip()) {
    apply(frame.gossip(), from);
    if (table_.note_gossip(frame.gossip())) {
      host_.gossip(frame);
      // Gossip means that a round was incomplete, so this peer's parent may have failed.
      repairs_from_owners_ = !table_.behind().empty() && !departed_;
      if (repairs_from_owners_) repair_at_ = host_.env.wake_after({});
    }
  } else if (frame.has_unlisted()) {
    if (from == parent()) table_.set_unlisted(frame.unlisted());
  } else if (frame.has_fetched() && source != sources_.end()) {
    const std::uint32_t pages_received = std::exchange(source->second, 0);
    if (pages_received >= frame.fetched()) set_loaded();
  } else if (frame.has_fetch()) {
    const pb::Fetch& fetch = frame.fetch();
    if (loaded_ || fetch.own_only() || fetch.known_only()) {
      answer(from, fetch);
      return;
    }
    if (deferred_fetches_.size() < deferred_fetches_max) deferred_fetches_[from] = fetch;
    // This peer may have become the root during a long pause between its own attempts. It cuts that
    // pause short, unless pages are arriving.
    if (is_awaited_root() && fetch_at_ != never &&
        std::ranges::all_of(sources_, [](const auto& one) { return one.second == 0; }))
      fetch_at_ = std::min(fetch_at_, host_.env.wake_after(fetch_pause()));
  }
  update_state();
}

void Replicator::answer(PeerRef to, const pb::Fetch& fetch) {
  // Such a backlog means that the answer to an earlier request is still on its way.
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
  fetch_at_ = never;
  refresh_until_ = never;
  sources_.clear();
  for (const auto& [asker, fetch] : std::exchange(deferred_fetches_, {})) answer(asker, fetch);
  update_state();
}

void Replicator::tick() {
  const MonoTime now = host_.env.now();
  if (now >= awake_at_) {
    refresh_after_pause();
    awake_at_ = never;
  }
  if (now >= join_at_) join();
  if (now >= fetch_at_) fetch_table();
  if (now >= repair_at_) repair();
  if (!departed_) liveness_.tick();
  update_state();
  host_.env.wake_at(std::min({join_at_, fetch_at_, repair_at_, awake_at_, refresh_until_,
                              announce_at_ > now ? announce_at_ : never,
                              hold_until_ > now ? hold_until_ : never}));
}

}  // namespace canopy::interest
