#include "overlay/interest/changes.hpp"

#include <algorithm>

namespace canopy::interest {
namespace {

constexpr unsigned send_attempts = 6;  // enough to outlast the failure of the table group's root
constexpr std::size_t unconfirmed_max = 64;
constexpr std::size_t direct_unconfirmed_max = 4096;
constexpr std::size_t ended_filters_max = 64;
constexpr unsigned reminders_after_doubt = 4;
constexpr int ended_pause = 20;  // in heartbeats
// Under overload, a change waits up to this many round intervals for the earlier ones'
// confirmation.
constexpr std::size_t overloaded_intervals = 120;
constexpr std::size_t name_entry_bytes = 16;

}  // namespace

// --- Collecting ---

Changes::Unsent& Changes::open(std::size_t bytes) {
  if (unsent_.empty()) host_.env.wake_after({});
  if (unsent_.empty() || unsent_.back().bytes >= update_bytes_max) unsent_.emplace_back();
  unsent_.back().bytes += bytes;
  return unsent_.back();
}

void Changes::set_filter(const Filter& filter, bool is_request) {
  // An update applies its removals last, so an id that returns needs another update.
  if (!unsent_.empty() && unsent_.back().removed.contains(filter.id))
    unsent_.back().bytes = update_bytes_max;
  pb::Filter entry;
  write_filter(filter, entry);
  Unsent& change = open(entry.ByteSizeLong());
  change.filters[filter.id] = std::move(entry);
  if (is_request) change.requests.insert(filter.id);
  change.needs_confirmation |= !is_request;
}

void Changes::remove_filter(const Filter& filter) {
  Unsent& change = open(sizeof(filter.id));
  change.filters.erase(filter.id);
  change.requests.erase(filter.id);
  change.removed.insert(filter.id);
  change.needs_confirmation = true;
  if (!filter.active || is_inbox(filter.name.name) || !scribe::valid_name(filter.name)) return;
  std::erase_if(ended_, [&](const auto& ended) { return ended.first == filter.name; });
  if (ended_.size() == ended_filters_max) ended_.pop_front();
  ended_.emplace_back(filter.name, host_.env.now());
}

void Changes::set_name(std::uint64_t hash, std::uint32_t flags) {
  // Publishers must see that a member with positions has been there, and each new subscription.
  constexpr std::uint32_t events = name_flag::member | name_flag::counting | name_flag::resumed;
  if (!unsent_.empty()) {
    const auto earlier = unsent_.back().names.find(hash);
    if (earlier != unsent_.back().names.end() && ((earlier->second ^ flags) & events) != 0 &&
        (earlier->second & events) != 0)
      unsent_.back().bytes = update_bytes_max;
  }
  Unsent& change = open(name_entry_bytes);
  change.names[hash] = flags;
  change.needs_confirmation = true;
}

void Changes::set_restrictions(const Restrictions& restrictions) {
  if (std::exchange(restrictions_, restrictions) != restrictions) open(0).needs_confirmation = true;
}

void Changes::when_confirmed(Done done) {
  waiters_.emplace_back(version_ + unsent_.size(), std::move(done));
  host_.env.wake_after({});
}

void Changes::await_all_owners(Done done) {
  transmit({.body = {}, .answered = std::move(done)});
  rounds_.flush();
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

pb::Update Changes::heading() const {
  pb::Update update;
  write_owner(host_.env.peers()[host_.self()], *update.mutable_owner());
  update.set_previous(version_);
  update.set_version(version_);
  update.set_from_empty(!table_.has_entries(host_.self()));
  write_restrictions(restrictions_, update);
  return update;
}

void Changes::flush() {
  const MonoTime now = host_.env.now();
  const bool sends_directly = now < sends_directly_until_;
  const Duration interval = host_.round_interval();
  while (started_ && !unsent_.empty() &&
         unconfirmed_.size() < (sends_directly ? direct_unconfirmed_max : unconfirmed_max)) {
    // Later changes can still join the last one, which saves a heading at every peer.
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
    // The changes that follow take the same way, or receivers would find gaps between the versions.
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
  pb::Update update = heading();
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
    sending.answered = [this, version, ids = std::move(change.requests)] {
      settle(version);
      for (const std::uint64_t id : ids) owner_.on_answered(id);
    };
  }
  const Table::News news = table_.apply(host_.self(), update, host_.env.now());
  in_flight_[version] = {std::move(update),
                         (sending.wants_confirmation ? 1 : 0) + (sending.answered ? 1 : 0)};
  transmit(std::move(sending));
  owner_.on_news(news);
  if (singles_.is_in_use())
    remind_at_ = std::min(remind_at_, host_.env.now() + sign_interval * host_.heartbeat());
}

void Changes::transmit(Sending sending) {
  Rounds::Done confirmed;
  Rounds::Done answered;
  if (sending.wants_confirmation) {
    confirmed = [this, sent_at = host_.env.now(),
                 again = Sending{sending.body, sending.version, true, {}, sending.attempts}](
                    Rounds::Result result) {
      if (result == pb::Outcome::FAILED && retry(again)) return;
      if (result != pb::Outcome::COMPLETE && again.version != 0) send_past_tree();
      if (again.version != 0)
        on_confirmation(again.version, sent_at, result == pb::Outcome::COMPLETE);
    };
  }
  if (sending.answered) {
    answered = [this, again = Sending{sending.body, 0, false, sending.answered, sending.attempts}](
                   Rounds::Result result) {
      if (result == pb::Outcome::FAILED && retry(again)) return;
      if (result != pb::Outcome::COMPLETE) send_past_tree();
      again.answered();
    };
  }
  if (!singles_.is_in_use())
    return rounds_.submit(std::move(sending.body), std::move(confirmed), std::move(answered));
  singles_.send(sending.body.empty() ? heading().SerializeAsString() : sending.body, confirmed,
                answered);
}

// An attempt that has timed out has waited already. The pause matters after a refusal.
bool Changes::retry(Sending sending) {
  if (++sending.attempts == send_attempts) return false;
  const Duration pause = host_.round_interval() * (1 << sending.attempts);
  retries_.emplace(host_.env.wake_after(host_.env.random().jittered(pause, 0.5)),
                   std::move(sending));
  return true;
}

void Changes::broadcast(const pb::Update& update) {
  // A batch without a waiter would be lost with an ancestor that holds it.
  transmit({.body = update.SerializeAsString(),
            .wants_confirmation = !host_.is_small_ring() && !singles_.is_in_use()});
  rounds_.flush();
}

void Changes::send_directly(Done sent) {
  sends_directly_until_ = host_.env.now() + host_.heartbeat();
  after_direct_send_.push_back(sent ? std::move(sent) : [] {});
  host_.env.wake_after({});
}

// A round ends at once if peers have yet to rejoin the tree, as after the restart of their parent.
void Changes::send_past_tree() {
  constexpr std::size_t bytes_max = std::size_t{16} << 10;  // they overtake bulk traffic
  if (!started_ || !host_.is_small_ring() || singles_.is_in_use()) return;
  std::size_t bytes = 0;
  for (const auto& [version, change] : in_flight_)
    if ((bytes += change.first.ByteSizeLong()) > bytes_max) return;
  for (const pastry::Leaf& leaf : host_.pastry.leaf_set().all()) send_in_flight(leaf.peer);
}

void Changes::send_in_flight(PeerRef to) {
  if (to == host_.self()) return;
  std::uint64_t& sent = sent_ahead_[to];
  for (auto next = in_flight_.upper_bound(sent); next != in_flight_.end(); ++next) {
    pb::Frame frame;
    *frame.mutable_change() = next->second.first;
    host_.send(to, frame);
    sent = next->first;
  }
}

// --- Confirmations ---

void Changes::settle(std::uint64_t version) {
  --in_flight_.at(version).second;
  while (!in_flight_.empty() && in_flight_.begin()->second.second == 0)
    in_flight_.erase(in_flight_.begin());
  if (in_flight_.empty()) sent_ahead_.clear();
}

void Changes::on_confirmation(std::uint64_t version, MonoTime sent_at, bool complete) {
  settle(version);
  const Stakes stakes = unconfirmed_.at(version);
  if (!complete) {
    quick_reminders_ = reminders_after_doubt;
    doubted_ = std::max(doubted_, std::pair(version, sent_at));
    given_up_[version] = std::max(host_.env.now(), sent_at + age_error_max);
    while (given_up_.begin()->second < host_.env.now() - doubt_lifetime * host_.heartbeat())
      given_up_.erase(given_up_.begin());
    remind();
  }
  const bool has_stakes = stakes.definition || stakes.access_list;
  if (complete || (!has_stakes && !host_.is_small_ring())) {
    unconfirmed_.erase(version);
    flush();
    return run_waiters();
  }
  if (stakes.definition) gossip(version);
  // After a heartbeat, subscribers refuse a publisher that has not heard of the list. Other
  // changes need only the time to arrive from send_past_tree().
  const int share = stakes.access_list ? 1 : (has_stakes ? 2 : 100);
  const Duration wait = host_.heartbeat() / share + 2 * host_.pastry.round_trips().for_answer();
  delayed_.emplace_back(host_.env.wake_after(wait), version);
}

// Peers below a failed one in the table's tree learn that they are behind, and fetch the change.
void Changes::gossip(std::uint64_t version) const {
  pb::Frame frame;
  pb::Update& update = *frame.mutable_gossip() = heading();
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
  const auto found = given_up_.find(version);
  return found != given_up_.end() &&
         host_.env.now() - std::chrono::milliseconds(publish_age_ms) >= found->second;
}

void Changes::on_suspicion(const pb::Suspicion& suspicion) {
  if (!is_loss(suspicion.version(), suspicion.age_ms())) return;
  asks_doubts_ = true;
  quick_reminders_ = reminders_after_doubt;
  remind();
}

// A peer that misses this report learns that from the group, even if this peer has died by then.
void Changes::report_overdue(const std::vector<pb::Overdue>& notices,
                             const std::set<std::uint64_t>& skipped) {
  pb::Update update = heading();
  update.mutable_overdue()->Add(notices.begin(), notices.end());
  if (singles_.is_in_use()) update.mutable_skipped()->Add(skipped.begin(), skipped.end());
  broadcast(update);
}

void Changes::remind(bool after_loss) {
  tells_ended_ |= after_loss;
  if (version_ == 0) return;
  remind_at_ = std::min(remind_at_, std::max(host_.env.now(), reminded_at_ + host_.heartbeat()));
  host_.env.wake_at(remind_at_);
}

void Changes::ask_owners() {
  pb::Update update = heading();
  update.set_asks_owners(true);
  broadcast(update);
}

void Changes::send_reminder() {
  const MonoTime now = host_.env.now();
  const bool is_frugal = !host_.is_small_ring() && !singles_.is_in_use();
  pb::Update reminder = heading();
  // An overloaded ring confirms nothing, and the ended filters of all owners would add to its load.
  tells_ended_ |= quick_reminders_ != 0;
  const MonoTime ended_due =
      is_frugal && !ended_.empty() ? told_ended_at_ + ended_pause * host_.heartbeat() : now;
  if (now >= ended_due && std::exchange(tells_ended_, false)) {
    told_ended_at_ = now;
    for (const auto& [name, at] : ended_) {
      pb::Filter& entry = *reminder.add_ended();
      write_filter({name}, entry);
      entry.set_age_ms(age_ms(at, now));
    }
  }
  if (quick_reminders_ != 0) {
    reminder.set_unconfirmed(doubted_.first);
    reminder.set_first_unconfirmed(given_up_.begin()->first);
    reminder.set_unconfirmed_age_ms(age_ms(doubted_.second, now));
    reminder.set_wants_suspicions(is_frugal && !asks_doubts_);
  }
  broadcast(reminder);
  reminded_at_ = now;
  const bool repeats = singles_.is_in_use() && table_.has_entries(host_.self());
  remind_at_ = repeats ? now + sign_interval * host_.heartbeat() : never;
  if (tells_ended_) remind_at_ = std::min(remind_at_, ended_due);
  if (quick_reminders_ != 0 && --quick_reminders_ != 0) {
    remind_at_ = std::min(remind_at_, now + rounds_.slowness() * host_.heartbeat());
    return;
  }
  asks_doubts_ = false;
}

// --- Life and time ---

void Changes::start() {
  started_ = true;
  host_.env.wake_after({});
}

void Changes::depart() {
  pace_ = {};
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
  if (now >= remind_at_) send_reminder();
  host_.env.wake_at(std::min({remind_at_, retries_.empty() ? never : retries_.begin()->first,
                              delayed_.empty() ? never : delayed_.front().first}));
}

}  // namespace canopy::interest
