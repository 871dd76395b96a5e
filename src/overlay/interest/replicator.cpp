#include "overlay/interest/replicator.hpp"

#include <algorithm>

namespace canopy::interest {
namespace {

constexpr std::size_t askers_max = 1024;
constexpr std::size_t repairs_max = 64;  // owners asked at once
// Neighbours are asked in turn. Then all owners are asked for their versions, and have as long.
constexpr unsigned fetch_attempts = 8;
// In heartbeats. An owner expires after six to seven intervals of silence.
constexpr int age_interval = 5;
constexpr unsigned silent_rounds_max = 6;
constexpr int older_peer_memory = 10;

}  // namespace

void Replicator::start() {
  hold_until_ =
      host_.env.wake_after(host_.heartbeat() + 2 * host_.pastry.round_trips().for_answer());
  age_at_ = host_.env.now() + age_interval * host_.heartbeat();
  join();
  update_state();
}

void Replicator::join() {
  join_at_ = never;
  host_.scribe.join(table_group(), [this](boost::system::error_code error) {
    if (error) return on_detached(group_);
    advertiser_.remind();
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

void Replicator::update_state() {
  using State = Index::State;
  const bool sees_older_peer = without_table_.any();
  // Only a root can apply its limits on publish rates.
  const bool forbids_routes = without_routes_.any() || host_.scribe.access_control().limits_rates();
  advertiser_.set_restrictions(sees_older_peer, forbids_routes);
  if (!loaded_ && !departed_ && host_.env.now() < hold_until_ &&
      !(sees_older_peer && hold_until_ != never))
    return;
  if (std::exchange(hold_until_, MonoTime{}) != MonoTime{} && !departed_) advertiser_.start();
  // With a limit on creators, only the root can say whether a name may be used.
  const bool usable = loaded_ && table_.is_usable() && !sees_older_peer && !host_.config.creators;
  index_.set_state(usable ? State::current : State::bypassed);
  index_.set_uses_routes(usable && table_.allows_routes() && !forbids_routes);
  if (awake_at_ == never && index_.literal_routes() != 0)
    awake_at_ = host_.env.wake_after(host_.heartbeat() / 2);
  if (refresh_until_ != never && !departed_ && host_.env.now() < refresh_until_) return;
  refresh_until_ = never;
  for (const auto& task : std::exchange(held_, {})) task();
}

void Replicator::on_link(PeerRef peer, std::optional<std::uint64_t> features) {
  for (OlderPeers* older : {&without_table_, &without_routes_}) {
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

bool Replicator::on_multicast(const wire::Multicast& message) {
  if (message.group != group_) return false;
  const std::string_view bytes = message.body.view();
  pb::Update update;
  if (message.count == 1 && update.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
    apply(update);
    if (update.asks_owners()) advertiser_.remind();
  }
  if (message.asking.asker) {
    host_.scribe.expect_replies(message, 1);
    advertiser_.when_confirmed([this, id = message.id] { host_.scribe.decline(id); });
  }
  return true;
}

void Replicator::apply(const pb::Update& update, PeerRef from) {
  const PeerRef owner = table_.owner_of(update);
  // An earlier process with this peer's name is an owner like any other.
  if (!owner || owner == host_.self()) return;
  const bool is_partial = update.pages() != 0 && !update.has_routes() && from != owner;
  const Table::News news = table_.apply(owner, update, host_.env.now(), is_partial);
  advertiser_.on_news(news);
  for (const pb::Filter& ended : update.ended()) advertiser_.cover_ended(ended);
  on_news_(news, !from || from == owner);
  // A change that was overtaken arrives in a moment.
  if (!table_.behind().empty() && repair_at_ == never)
    repair_at_ = host_.env.wake_after(host_.heartbeat() / 20);
  update_state();
}

// If this peer's branch was cut off, its parent has what it missed. If two trees have merged, only
// the owners do.
void Replicator::on_lost(const Id& group) {
  if (group != group_ || departed_) return;
  advertiser_.remind(true);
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
  if (const auto view = host_.scribe.view(group_); view && view->parent)
    candidates.push_back(view->parent);
  for (const PeerRef leaf : host_.pastry.closest(group_, fetch_attempts))
    if (leaf != host_.self()) candidates.push_back(leaf);
  if (candidates.empty()) return set_loaded();
  std::erase_if(candidates, [this](PeerRef peer) { return without_table_.linked.contains(peer); });

  if (candidates.empty()) fetches_ = std::max(fetches_, fetch_attempts);
  if (fetches_ >= 2 * fetch_attempts && table_.behind().empty()) return set_loaded();
  if (fetches_ == fetch_attempts) advertiser_.ask_owners();
  if (fetches_ < fetch_attempts) {
    const PeerRef source = candidates[fetches_ % candidates.size()];
    pb::Frame frame;
    *frame.mutable_fetch() = table_.versions();
    sources_.try_emplace(source, 0);
    host_.send(source, frame);
  }
  ++fetches_;
  fetch_at_ = host_.env.wake_after(host_.heartbeat() / 4);
}

void Replicator::on_frame(PeerRef from, const pb::Frame& frame) {
  const auto source = sources_.find(from);
  if (frame.has_page() && frame.page().pages() != 0) {
    if (source != sources_.end()) {
      ++source->second;
      fetch_at_ = host_.env.wake_after(host_.heartbeat());  // a large table takes its time
    }
    apply(frame.page(), from);
  } else if (frame.has_change()) {
    apply(frame.change(), from);
  } else if (frame.has_gossip()) {
    apply(frame.gossip(), from);
    if (!table_.note_gossip(frame.gossip())) return;
    host_.gossip(frame);
    if (!table_.behind().empty() && !departed_) repair_at_ = host_.env.wake_after({});
  } else if (frame.has_fetched() && source != sources_.end()) {
    if (std::exchange(source->second, 0) >= frame.fetched()) set_loaded();
  } else if (frame.has_fetch()) {
    if (loaded_ || frame.fetch().own_only()) return answer(from, frame.fetch());
    if (askers_.size() < askers_max) askers_[from] = frame.fetch();
  }
}

void Replicator::answer(PeerRef to, const pb::Fetch& fetch) {
  // The answer to an earlier request is still on its way.
  if (host_.pastry.group_backlog(to, Id{}) > 2 * host_.config.window_usual) return;
  std::vector<pb::Update> pages = table_.pages_for(fetch, host_.env.now());
  pb::Frame frame;
  for (pb::Update& page : pages) {
    *frame.mutable_page() = std::move(page);
    host_.send(to, frame);
  }
  if (fetch.own_only()) return;
  frame.set_fetched(static_cast<std::uint32_t>(pages.size()));
  host_.send(to, frame);
}

void Replicator::set_loaded() {
  loaded_ = true;
  fetch_at_ = refresh_until_ = never;
  sources_.clear();
  for (const auto& [peer, fetch] : std::exchange(askers_, {})) answer(peer, fetch);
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
  if (now >= repair_at_) {
    const std::vector<PeerRef>& behind = table_.behind();
    pb::Frame frame;
    frame.mutable_fetch()->set_own_only(true);
    for (std::size_t index = 0; index < std::min(behind.size(), repairs_max); ++index)
      host_.send(behind[index], frame);
    repair_at_ = behind.empty() ? never : now + host_.heartbeat();
  }
  if (now >= age_at_) {
    table_.age(silent_rounds_max);
    age_at_ = now + age_interval * host_.heartbeat();
  }
  for (OlderPeers* older : {&without_table_, &without_routes_})
    if (now >= older->until) older->until = never;
  update_state();
  host_.env.wake_at(std::min({join_at_, fetch_at_, repair_at_, age_at_, awake_at_, refresh_until_,
                              without_table_.until, without_routes_.until,
                              hold_until_ > now ? hold_until_ : never}));
}

void Replicator::collect_peers(std::vector<PeerRef>& in_use) const {
  for (const OlderPeers* older : {&without_table_, &without_routes_})
    in_use.insert(in_use.end(), older->linked.begin(), older->linked.end());
  for (const auto& [peer, fetch] : askers_) in_use.push_back(peer);
  for (const auto& [peer, pages] : sources_) in_use.push_back(peer);
}

}  // namespace canopy::interest
