#include "overlay/interest/changes.hpp"

#include <algorithm>

namespace canopy::interest {
namespace {

constexpr unsigned send_attempts = 6;  // These outlast the failure of the table group's root.
// Further changes wait while this many are unconfirmed. The second limit applies during a head
// start.
constexpr std::size_t unconfirmed_max = 64;
constexpr std::size_t direct_unconfirmed_max = 4096;
// Under overload, a change waits up to this many round intervals until the earlier ones are
// confirmed.
constexpr std::size_t overloaded_intervals = 120;
constexpr std::size_t name_entry_bytes = 16;

}  // namespace

// --- Collecting ---

// Returns the update to which a change of this size is to be added.
Changes::Unsent& Changes::open(std::size_t bytes) {
  if (unsent_.empty()) host_.env.wake_after({});
  if (unsent_.empty() || unsent_.back().bytes >= update_bytes_max) unsent_.emplace_back();
  unsent_.back().bytes += bytes;
  return unsent_.back();
}

void Changes::set_filter(const Filter& filter, bool is_request) {
  pb::Filter entry;
  write_filter(filter, entry);
  Unsent& change = open(entry.ByteSizeLong());
  change.filters[filter.id] = std::move(entry);
  if (is_request) change.requests.insert(filter.id);
  if (!is_request || filter.is_active()) change.needs_confirmation = true;
}

void Changes::remove_filter(const Filter& filter) {
  Unsent& change = open(sizeof(filter.id));
  change.filters.erase(filter.id);
  change.requests.erase(filter.id);
  change.removed.insert(filter.id);
  change.needs_confirmation = true;
  if (filter.is_active() && !is_inbox(filter.name.name) && scribe::valid_name(filter.name))
    reminders_.note_ended(filter.name, host_.env.now());
}

void Changes::set_name(std::uint64_t hash, std::uint32_t flags) {
  // A later change must not replace these flags before they are sent. Publishers must see each new
  // subscription.
  constexpr std::uint32_t events = name_flag::member | name_flag::resumed;
  if (!unsent_.empty()) {
    const auto earlier = unsent_.back().names.find(hash);
    if (earlier != unsent_.back().names.end() && ((earlier->second ^ flags) & events) != 0 &&
        (earlier->second & events) != 0)
      unsent_.back().bytes = update_bytes_max;  // The next change starts a new update.
  }
  Unsent& change = open(name_entry_bytes);
  change.names[hash] = flags;
  change.needs_confirmation = true;
}

void Changes::set_forbids_routes(bool forbids) {
  if (forbids_routes_ == forbids) return;
  forbids_routes_ = forbids;
  open(0).needs_confirmation = true;
}

void Changes::when_confirmed(Done done) {
  waiters_.emplace_back(version_ + unsent_.size(), std::move(done));
  host_.env.wake_after({});
}

bool Changes::has_unconfirmed_definitions() const {
  const auto is_created = [](const auto& name) { return (name.second & name_flag::created) != 0; };
  return std::ranges::any_of(
             unsent_,
             [&](const Unsent& one) { return std::ranges::any_of(one.names, is_created); }) ||
         std::ranges::any_of(unconfirmed_,
                             [](const auto& one) { return one.second.created_group; });
}

// --- Sending ---

// An update without changes, which names this peer and its version.
pb::Update Changes::empty_update() const {
  pb::Update update;
  write_owner(host_.env.peers()[host_.self()], *update.mutable_owner());
  update.set_previous(version_);
  update.set_version(version_);
  update.set_from_empty(!table_.has_entries(host_.self()));
  update.set_forbids_routes(forbids_routes_);
  return update;
}

void Changes::flush() {
  const MonoTime now = host_.env.now();
  const bool sends_directly = now < sends_directly_until_;
  const Duration interval = host_.round_interval();
  while (started_ && !unsent_.empty() &&
         unconfirmed_.size() < (sends_directly ? direct_unconfirmed_max : unconfirmed_max)) {
    // The last update waits for the pace. Later changes can join it meanwhile, which saves every
    // peer an update.
    const std::size_t intervals = rounds_.slowness() > 1 ? overloaded_intervals : 1;
    const MonoTime next = pace_.next(interval, unconfirmed_.empty() ? 0 : intervals);
    if (unsent_.size() == 1 && after_direct_send_.empty() && next > now) {
      host_.env.wake_at(next);
      break;
    }
    pace_.note_sent(now, unsent_.size() == 1 ? interval : Duration::zero());
    send_next();
  }
  rounds_.flush();
  if (sends_directly && !in_flight_.empty() && table_.has_few_owners()) {
    // All changes during a head start take this way, or receivers would find gaps in the versions.
    for (const PeerRef owner : table_.owners()) send_in_flight(owner);
    if (host_.is_small_ring())
      for (const pastry::Leaf& leaf : host_.pastry.leaf_set().all()) send_in_flight(leaf.peer);
  }
  if (started_ && unsent_.empty())
    for (const Done& sent : std::exchange(after_direct_send_, {})) sent();
}

void Changes::send_next() {
  Unsent change = std::move(unsent_.front());
  unsent_.pop_front();
  pb::Update update = empty_update();
  const std::uint64_t version = ++version_;
  update.set_version(version);
  for (auto& [id, filter] : change.filters) *update.add_filters() = std::move(filter);
  for (const std::uint64_t id : change.removed) update.add_removed(id);
  std::uint32_t all_flags = 0;
  for (const auto& [hash, flags] : change.names) {
    pb::Name& name = *update.add_names();
    name.set_hash(hash);
    name.set_flags(flags);
    all_flags |= flags;
  }
  Sending sending{update.SerializeAsString(), version, change.needs_confirmation};
  if (change.needs_confirmation) {
    unconfirmed_[version] = {change.defines, (all_flags & name_flag::restricted) != 0,
                             (all_flags & name_flag::created) != 0};
  }
  if (!change.requests.empty()) {
    sending.answered = [this, version, ids = std::move(change.requests)](bool is_complete) {
      settle(version);
      for (const std::uint64_t id : ids) owner_.on_answered(id, is_complete);
    };
  }
  const Table::News news = table_.apply(host_.self(), update, host_.env.now());
  in_flight_[version] = {std::move(update),
                         (sending.wants_confirmation ? 1 : 0) + (sending.answered ? 1 : 0)};
  transmit(std::move(sending));
  owner_.on_news(news);
}

void Changes::transmit(Sending sending) {
  Rounds::Done confirmed;
  Rounds::Done answered;
  if (sending.wants_confirmation) {
    confirmed = [this, sent_at = host_.env.now(),
                 again = Sending{sending.body, sending.version, true, {}, sending.attempts}](
                    Rounds::Result result) {
      if (result == pb::Outcome::FAILED) {
        if (retry(again)) return;
      }
      if (again.version == 0) return;
      if (result != pb::Outcome::COMPLETE) send_past_tree();
      on_confirmation(again.version, sent_at, result == pb::Outcome::COMPLETE);
    };
  }
  if (sending.answered) {
    answered = [this, again = Sending{sending.body, 0, false, sending.answered, sending.attempts}](
                   Rounds::Result result) {
      if (result == pb::Outcome::FAILED) {
        if (retry(again)) return;
      }
      if (result != pb::Outcome::COMPLETE) send_past_tree();
      again.answered(result == pb::Outcome::COMPLETE);
    };
  }
  rounds_.submit(std::move(sending.body), std::move(confirmed), std::move(answered));
}

// Returns false if no attempt is left. The growing pause matters after a refusal, which comes at
// once. An attempt that has timed out has waited already.
bool Changes::retry(Sending sending) {
  ++sending.attempts;
  if (sending.attempts == send_attempts) return false;
  const Duration pause = host_.round_interval() * (1 << sending.attempts);
  retries_.emplace(host_.env.wake_after(host_.env.random().jittered(pause, 0.5)),
                   std::move(sending));
  return true;
}

void Changes::broadcast(const pb::Update& update) {
  // In a large ring the update asks for a confirmation, only so that it is repeated if an ancestor
  // fails while holding it.
  transmit({.body = update.SerializeAsString(), .wants_confirmation = !host_.is_small_ring()});
  rounds_.flush();
}

void Changes::send_directly(Done sent) {
  sends_directly_until_ = host_.env.now() + host_.heartbeat();
  after_direct_send_.push_back(sent ? std::move(sent) : [] {});
  host_.env.wake_after({});
}

// Sends the changes in flight straight to every peer of a small ring, after a round has missed
// some. That happens without any delay if peers have yet to rejoin the tree, as after the restart
// of their parent.
void Changes::send_past_tree() {
  constexpr std::size_t bytes_max = std::size_t{16} << 10;  // These frames overtake bulk traffic.
  if (!started_ || !host_.is_small_ring()) return;
  std::size_t bytes = 0;
  for (const auto& [version, change] : in_flight_) {
    bytes += change.update.ByteSizeLong();
    if (bytes > bytes_max) return;
  }
  for (const pastry::Leaf& leaf : host_.pastry.leaf_set().all()) send_in_flight(leaf.peer);
}

void Changes::send_in_flight(PeerRef to) {
  if (to == host_.self()) return;
  std::uint64_t& sent = sent_ahead_[to];
  for (auto next = in_flight_.upper_bound(sent); next != in_flight_.end(); ++next) {
    pb::Frame frame;
    *frame.mutable_change() = next->second.update;
    host_.send(to, frame);
    sent = next->first;
  }
}

// --- Confirmations ---

// One of the outcomes that the change was waiting for has come.
void Changes::settle(std::uint64_t version) {
  --in_flight_.at(version).outcomes_left;
  while (!in_flight_.empty() && in_flight_.begin()->second.outcomes_left == 0)
    in_flight_.erase(in_flight_.begin());
  if (in_flight_.empty()) sent_ahead_.clear();
}

void Changes::on_confirmation(std::uint64_t version, MonoTime sent_at, bool complete) {
  settle(version);
  const Contents contents = unconfirmed_.at(version);
  if (!complete) {
    reminders_.note_given_up(version, sent_at, host_.env.now(), host_.heartbeat());
    remind();
  }
  const bool must_reach_all = contents.definition || contents.access_list;
  if (complete || (!must_reach_all && !host_.is_small_ring())) {
    unconfirmed_.erase(version);
    flush();
    run_waiters();
    return;
  }
  if (contents.definition) gossip(version);
  // The round has missed some peers, so the confirmation is delayed. Most changes need only the
  // time to arrive from send_past_tree(), and a definition needs time to be fetched after the
  // gossip. A new access list takes a heartbeat, after which subscribers refuse a publisher that
  // lacks it.
  Duration wait = host_.heartbeat() / 100;
  if (contents.definition) wait = host_.heartbeat() / 2;
  if (contents.access_list) wait = host_.heartbeat();
  wait += 2 * host_.pastry.round_trips().for_answer();
  delayed_.emplace_back(host_.env.wake_after(wait), version);
}

// Peers below a failed one in the table's tree learn that they are behind, and fetch the change.
void Changes::gossip(std::uint64_t version) const {
  pb::Frame frame;
  pb::Update& update = *frame.mutable_gossip();
  update = empty_update();
  update.set_previous(version);
  update.set_version(version);
  update.set_from_empty(false);
  host_.gossip(frame);
}

void Changes::run_waiters() {
  while (!waiters_.empty() && waiters_.front().first <= version_ &&
         (unconfirmed_.empty() || waiters_.front().first < unconfirmed_.begin()->first)) {
    const Done done = std::move(waiters_.front().second);
    waiters_.pop_front();
    done();
  }
}

// --- Reminders and doubts ---

bool Changes::is_loss(std::uint64_t version, std::uint32_t publish_age_ms) const {
  return reminders_.is_loss(version, host_.env.now() - std::chrono::milliseconds(publish_age_ms));
}

void Changes::on_suspicion(const pb::Suspicion& suspicion) {
  if (!is_loss(suspicion.version(), suspicion.age_ms())) return;
  reminders_.ask_for_doubts();
  remind();
}

// A peer that misses this multicast gets a loss report from the table's group, even if this peer
// has died by then.
void Changes::report_overdue(const std::vector<pb::Overdue>& notices) {
  pb::Update update = empty_update();
  update.mutable_overdue()->Add(notices.begin(), notices.end());
  broadcast(update);
}

void Changes::remind(bool after_loss) {
  if (after_loss) reminders_.include_ended();
  if (version_ == 0) return;
  reminders_.schedule_soon(host_.env.now(), host_.heartbeat());
  host_.env.wake_at(reminders_.due());
}

void Changes::ask_owners() {
  pb::Update update = empty_update();
  update.set_asks_owners(true);
  broadcast(update);
}

void Changes::send_reminder() {
  const MonoTime now = host_.env.now();
  pb::Update reminder = empty_update();
  const MonoTime ended_due =
      reminders_.write(reminder, now, host_.heartbeat(), !host_.is_small_ring());
  broadcast(reminder);
  reminders_.note_sent(now, ended_due, rounds_.slowness() * host_.heartbeat());
}

// --- Life and time ---

void Changes::start() {
  started_ = true;
  host_.env.wake_after({});
}

void Changes::depart() {
  pace_ = {};  // The last changes must leave at once.
  flush();
  started_ = false;
}

void Changes::tick() {
  const MonoTime now = host_.env.now();
  while (!retries_.empty() && retries_.begin()->first <= now)
    transmit(std::move(retries_.extract(retries_.begin()).mapped()));
  for (; !delayed_.empty() && delayed_.front().first <= now; delayed_.pop_front())
    unconfirmed_.erase(delayed_.front().second);
  flush();
  run_waiters();
  if (now >= reminders_.due()) send_reminder();
  host_.env.wake_at(std::min({reminders_.due(), retries_.empty() ? never : retries_.begin()->first,
                              delayed_.empty() ? never : delayed_.front().first}));
}

}  // namespace canopy::interest
