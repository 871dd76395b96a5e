#include "overlay/interest/advertiser.hpp"

#include <algorithm>

#include <canopy/pattern.hpp>

#include "overlay/scribe/common/access.hpp"
#include "overlay/wire/durable_messages.hpp"

namespace canopy::interest {
namespace {

constexpr unsigned send_attempts = 6;  // enough to outlast the failure of the table group's root
constexpr std::size_t unconfirmed_max = 64;
constexpr std::size_t hastened_unconfirmed_max = 4096;
constexpr std::size_t hastened_owners_max = 32;
constexpr std::size_t ended_filters_max = 64;
constexpr std::size_t unannounced_growth_min = 10'000;
constexpr unsigned reminders_after_doubt = 4;
// In heartbeats.
constexpr int reminder_interval = 10;
constexpr int definition_lifetime = 30;

}  // namespace

// --- Filters ---

std::uint64_t Advertiser::add_filter(Filter filter, Done done, MonoTime not_before) {
  if (filter.id == 0) filter.id = ++last_filter_;
  const std::uint64_t id = filter.id;
  if (filter.route && filter.literal) ++literal_routes_;
  filters_.emplace(id, std::pair(std::move(filter), std::move(done)));
  if (not_before <= host_.env.now()) {
    announce(id);
  } else {
    postponed_.emplace(not_before, id);
    host_.env.wake_at(not_before);
  }
  return id;
}

void Advertiser::announce(std::uint64_t id) {
  const auto found = filters_.find(id);
  if (found == filters_.end()) return;
  const Filter& filter = found->second.first;
  // An update applies its removals last, so an id that returns needs another update.
  if (filter.identity != 0 && !unsent_.empty() &&
      std::ranges::count(unsent_.back().update.removed(), id) != 0)
    unsent_.back().bytes = update_bytes_max;
  const Targets* same = index_.find(filter);
  const bool is_covered = is_inbox(filter.name.name) || (same && same->skips_groups()) ||
                          (filter.route && filter.literal) ||
                          (is_any_inbox(filter.name.name) && index_.uses_routes());
  if (is_covered) return activate(id);
  write_filter(filter, *open_update(true, filter.name.name.size() + 512).add_filters());
}

void Advertiser::activate(std::uint64_t id) {
  const auto found = filters_.find(id);
  if (found == filters_.end()) return;
  Filter& filter = found->second.first;
  filter.active = true;
  write_filter(filter, *open_update(false, filter.name.name.size() + 512).add_filters());
  when_confirmed([this, id] {
    if (const auto kept = filters_.find(id); kept != filters_.end())
      std::exchange(kept->second.second, nullptr)();
  });
}

// The changes that follow take the same way, or receivers would find gaps between the versions.
void Advertiser::hasten(std::uint64_t id, Done sent) {
  const Filter& filter = filters_.at(id).first;
  if (!filter.active || !filter.queue.empty() || !is_any_inbox(filter.name.name) ||
      !index_.uses_routes() || table_.owners().size() > hastened_owners_max)
    return;
  hastens_until_ = host_.env.now() + host_.heartbeat();
  unsent_.back().on_sent.push_back(std::move(sent));
}

void Advertiser::remove_filter(std::uint64_t id) {
  const auto entry = filters_.extract(id);
  if (!entry) return;
  open_update(false, sizeof(id)).add_removed(id);
  const Filter& filter = entry.mapped().first;
  if (filter.route && filter.literal) --literal_routes_;
  if (!filter.active || is_inbox(filter.name.name) || !scribe::valid_name(filter.name)) return;
  std::erase_if(ended_, [&](const auto& ended) { return ended.first == filter.name; });
  if (ended_.size() == ended_filters_max) ended_.pop_front();
  ended_.emplace_back(filter.name, host_.env.now());
}

// --- Logs ---

std::vector<std::uint64_t> Advertiser::add_subjects(const wire::GroupName& log,
                                                    const Buffer& subjects, const Done& done) {
  durable::Subjects parsed;
  durable::parse(subjects.view(), parsed);
  const auto left = std::make_shared<int>(parsed.patterns_size());
  std::vector<std::uint64_t> filters;
  for (const std::string& pattern : parsed.patterns()) {
    filters.push_back(add_filter(
        {.name = {pattern, log.creator}, .token_key = parsed.token_key(), .log = log.name},
        [left, done] {
          if (--*left == 0) done();
        }));
  }
  return filters;
}

// The owners of the filters are not the gateway, so publishes fail instead of passing the log by
// while the gateway is away.
void Advertiser::review_log(const Id& id) {
  const wire::GroupState* state = host_.scribe.root_state(id);
  const Buffer subjects = state && !state->deleted() ? state->subjects : Buffer();
  if (const auto found = logs_.find(id); found != logs_.end()) {
    if (found->second.subjects == subjects) return;
    for (const std::uint64_t filter : found->second.filters) remove_filter(filter);
    logs_.erase(found);
  }
  if (!subjects.empty()) logs_[id] = {subjects, add_subjects(state->name, subjects, [] {})};
}

// The root has sent its own filters before these, and before it answered their request.
void Advertiser::introduce_log(const wire::GroupName& name, const Buffer& subjects, Done done) {
  const auto filters = std::make_shared<std::vector<std::uint64_t>>();
  *filters = add_subjects(name, subjects, [this, filters, done = std::move(done)] {
    for (const std::uint64_t filter : *filters) remove_filter(filter);
    done();
  });
}

// --- Groups ---

bool Advertiser::add_member(const Id& id, const wire::GroupName& name, bool counted) {
  Group& group = groups_[id];
  group.name = name;
  group.counted = counted;
  if (!std::exchange(group.member, true)) group.member_since = host_.env.now();
  // A publisher that has missed the end of a filter still passes groups without an entry by.
  const MonoTime recently = host_.env.now() - doubt_lifetime * host_.heartbeat();
  // A root must learn that it is to count again, also while the group has no route.
  const NameCounts* counts = index_.find_name(hash_name(name.creator, name.name));
  return !review(id, false,
                 !counted || (counts && counts->waived != 0) || table_.had_filter(name, recently));
}

void Advertiser::remove_member(const Id& id) {
  const auto found = groups_.find(id);
  if (found != groups_.end() && std::exchange(found->second.member, false)) review(id);
}

void Advertiser::mark(const Id& id, std::uint32_t flag) {
  const auto found = groups_.find(id);
  if (found == groups_.end() || (found->second.announced & name_flag::created) != 0) return;
  found->second.marks |= flag;
  review(id, true);
}

bool Advertiser::add_definition(const wire::GroupName& name, bool restricted) {
  const Id id = scribe::group_id(name, Id::bits);
  Group& group = groups_[id];
  group.name = name;
  group.defined = name_flag::created | (restricted ? name_flag::restricted : 0);
  group.defined_until = host_.env.wake_after(definition_lifetime * host_.heartbeat());
  definitions_.emplace_back(group.defined_until, id);
  // The entry of a root or replica may be on its way already, but without the gossip.
  if (!review(id, true)) return true;
  unsent_.back().defines = true;
  return false;
}

void Advertiser::root_state_changed(const Id& id) {
  if (changed_states_.empty()) host_.env.wake_after({});
  if (changed_states_.empty() || changed_states_.back() != id) changed_states_.push_back(id);
}

// Brings the group's entry up to date, and returns whether it has one. An entry outlives the
// filter that it was made for.
bool Advertiser::review(const Id& id, bool repeat, bool needed) {
  auto found = groups_.find(id);
  const wire::GroupState* state = host_.scribe.root_state(id);
  if (found == groups_.end() && (!state || scribe::is_internal(state->name))) return false;
  if (found == groups_.end() || found->second.announced == 0) {
    const wire::GroupName& name = found == groups_.end() ? state->name : found->second.name;
    index_.match(name.creator, name.name, matches_);
    if (matches_.empty() && !is_any_inbox(name.name) && !needed) {
      if (unannounced_ && unannounced_->size() >= unannounced_max_) unannounced_.reset();
      if (unannounced_) unannounced_->emplace(std::pair(name.creator, name.name), id);
      if (found != groups_.end() && !found->second.member && found->second.defined == 0)
        groups_.erase(found);
      return false;
    }
    if (found == groups_.end()) found = groups_.emplace(id, Group{name}).first;
  }

  Group& group = found->second;
  std::uint32_t flags = group.defined | (group.member ? name_flag::member : 0);
  if (state) flags |= name_flag::known;
  if (state && (state->created || state->deleted())) flags |= name_flag::created;
  if (state && scribe::restricts_joining(state->access)) flags |= name_flag::restricted;
  if (group.member && !group.counted) flags |= name_flag::uncounted;
  const std::uint64_t hash = hash_name(group.name.creator, group.name.name);
  if (state && (flags & name_flag::created) == 0) {
    rooted_[hash] = id;
    flags |= root_flags(id, group);
  } else {
    rooted_.erase(hash);
  }
  if (!group.member) group.marks &= ~name_flag::resumed;
  if (flags != 0) flags |= group.marks;
  if (std::exchange(group.announced, flags) != flags || repeat) {
    pb::Name& entry = *open_update(false, 16).add_names();
    entry.set_hash(hash);
    entry.set_flags(flags);
  }
  if (flags == 0) groups_.erase(found);
  return flags != 0;
}

// Publishers bypass a root only after it has made sure that nobody resumes with a wrong count.
std::uint32_t Advertiser::root_flags(const Id& id, const Group& group) {
  const MonoTime now = host_.env.now();
  const NameCounts* counts = index_.find_name(hash_name(group.name.creator, group.name.name));
  // Members that left before the group was in the table may have had positions.
  if ((group.announced & name_flag::known) == 0 && host_.scribe.was_left(id))
    return name_flag::counting;
  // Until its own entry is in the table, that flag is all that remembers them.
  if (!counts || counts->roots == 0) return group.announced & name_flag::counting;
  const bool counts_on = counts->needs_count(now) || (group.member && group.counted);
  // A successor inherits the waiver. Members that are moving to it would mistake new numbers for a
  // loss.
  const bool inherits =
      (group.announced & name_flag::known) == 0 && counts->waived == counts->roots;
  if (!counts_on && (inherits || (group.announced & name_flag::waived) != 0))
    return name_flag::waived;
  const Targets* targets = index_.find({.name = group.name, .literal = true});
  if (!targets || targets->routes.empty()) return 0;
  if (!counts_on && index_.uses_routes()) {
    if (listed_.contains(id) && host_.scribe.retire_positions(id)) return name_flag::waived;
    if (!listed_.contains(id) && unlisted_.insert(id).second) host_.env.wake_after({});
  }
  waivers_due_.insert(id);
  if (waivers_at_ == never) waivers_at_ = host_.env.wake_after(2 * host_.heartbeat());
  return counts->counted == 0 && now < counts->counted_until ? name_flag::counting : 0;
}

// Each peer has had the routes before this request, and answers once its members are in the table.
void Advertiser::await_listing() {
  if (unlisted_.empty() || !started_ || std::exchange(awaits_listing_, true)) return;
  send_request(
      Buffer::copy_of(heading().SerializeAsString()),
      [this, groups = std::exchange(unlisted_, {})] {
        awaits_listing_ = false;
        listed_ = groups;
        for (const Id& id : groups) {
          unlisted_.erase(id);
          review(id);
        }
        listed_.clear();
        host_.env.wake_after({});
      },
      send_attempts);
}

void Advertiser::on_news(const Table::News& news) {
  cover(news.texts);
  const auto review_root = [this](std::uint64_t hash) {
    if (const auto found = rooted_.find(hash); found != rooted_.end()) review(Id(found->second));
  };
  std::ranges::for_each(news.changed_names, review_root);
  for (const auto* filters : {&news.new_filters, &news.late_filters}) {
    for (const Filter& filter : *filters)
      if (filter.route) review_root(hash_name(filter.name.creator, filter.name.name));
  }
}

void Advertiser::find_unannounced(const wire::GroupName& pattern, std::vector<Id>& found) {
  if (!unannounced_) {
    auto& all = unannounced_.emplace();
    for (const auto& [id, group] : groups_)
      if (group.announced == 0) all.emplace(std::pair(group.name.creator, group.name.name), id);
    host_.scribe.for_each_root_state([&](const wire::GroupState& state) {
      if (!groups_.contains(state.group) && !scribe::is_internal(state.name))
        all.emplace(std::pair(state.name.creator, state.name.name), state.group);
    });
    unannounced_max_ = 2 * all.size() + unannounced_growth_min;
  }
  const std::string prefix = pattern.name.substr(0, pattern.name.find_first_of("*>"));
  for (auto next = unannounced_->lower_bound({pattern.creator, prefix});
       next != unannounced_->end() && next->first.first == pattern.creator &&
       next->first.second.starts_with(prefix);) {
    const auto entry = next++;
    if (!pattern_matches(pattern.name, entry->first.second)) continue;
    found.push_back(entry->second);
    unannounced_->erase(entry);
  }
}

void Advertiser::cover(const std::vector<Filter>& texts) {
  const MonoTime seen_at = host_.env.now();
  std::vector<Id> matched;
  for (const Filter& filter : texts) {
    if (is_inbox(filter.name.name)) continue;
    if (filter.literal) {
      matched.push_back(scribe::group_id(filter.name, Id::bits));
    } else {
      find_unannounced(filter.name, matched);
    }
  }
  std::vector<std::pair<Id, bool>> added;  // and whether this peer was a member
  for (const Id& id : matched) {
    const auto group = groups_.find(id);
    const bool is_new = group == groups_.end() || group->second.announced == 0;
    if (!review(id) || !is_new) continue;
    // A peer that is starting has its groups from roots that had announced them.
    const bool member = groups_.at(id).member;
    if (member || index_.state() == Index::State::current) added.emplace_back(id, member);
  }
  if (added.empty()) return;
  // A filter that is active by then has not waited for this peer.
  when_confirmed([this, seen_at, added = std::move(added)] {
    for (const auto& [id, member] : added) {
      const auto group = groups_.find(id);
      if (group == groups_.end()) continue;
      index_.match(group->second.name.creator, group->second.name.name, matches_);
      // Nor has a root that has waived its copies, or may have done so unseen.
      const wire::GroupName& name = group->second.name;
      const NameCounts* counts = index_.find_name(hash_name(name.creator, name.name));
      const auto is_old = [&](const Filter* route) {
        return route->since + age_error_max < seen_at;
      };
      const bool is_late =
          member && ((counts && counts->was_waived) ||
                     (!matches_.empty() && std::ranges::any_of(matches_.back()->routes, is_old)));
      if (!is_late && std::ranges::none_of(matches_, &Targets::skips_groups)) continue;
      mark(id, name_flag::overtaken);
      if (member) on_missed_(id);
    }
  });
}

// An entry outlives its filter, so a member without one has never seen that filter.
void Advertiser::cover_ended(const pb::Filter& ended) {
  const MonoTime ended_at = host_.env.now() - std::chrono::milliseconds(ended.age_ms());
  std::vector<Id> matched;
  find_unannounced({ended.text(), ended.creator()}, matched);
  for (const Id& id : matched) {
    const auto group = review(id) ? groups_.end() : groups_.find(id);
    if (group == groups_.end() || !group->second.member || group->second.member_since >= ended_at)
      continue;
    group->second.member_since = host_.env.now();
    on_missed_(id);
  }
}

std::vector<Id> Advertiser::groups_named(const std::set<std::uint64_t>& hashes, bool member) const {
  std::vector<Id> named;
  if (hashes.empty()) return named;
  for (const auto& [id, group] : groups_) {
    if ((group.member || !member) &&
        hashes.contains(hash_name(group.name.creator, group.name.name)))
      named.push_back(id);
  }
  return named;
}

void Advertiser::set_restrictions(bool sees_older_peer, bool forbids_routes) {
  if (sees_older_peer_ != sees_older_peer || forbids_routes_ != forbids_routes)
    open_update(false, 0);
  sees_older_peer_ = sees_older_peer;
  forbids_routes_ = forbids_routes;
}

// A peer that misses this report learns that from the group, even if this peer has died by then.
void Advertiser::report_skipped(const std::set<std::uint64_t>& peers) {
  skipped_.insert(peers.begin(), peers.end());
  if (skipped_.empty()) return;
  if (host_.env.now() < skips_told_at_ + host_.heartbeat())
    return host_.env.wake_at(skips_told_at_ + host_.heartbeat());
  skips_told_at_ = host_.env.now();
  pb::Update update = heading();
  for (const std::uint64_t peer : std::exchange(skipped_, {})) update.add_skipped(peer);
  broadcast(update);
}

// --- Sending ---

pb::Update& Advertiser::open_update(bool is_request, std::size_t bytes) {
  if (unsent_.empty()) host_.env.wake_after({});
  if (unsent_.empty() || unsent_.back().is_request != is_request ||
      unsent_.back().bytes >= update_bytes_max)
    unsent_.push_back({{}, 0, is_request});
  unsent_.back().bytes += bytes;
  return unsent_.back().update;
}

void Advertiser::when_confirmed(Done done) {
  waiters_.emplace_back(version_ + unsent_.size(), std::move(done));
  host_.env.wake_after({});
}

pb::Update Advertiser::heading() const {
  pb::Update update;
  write_owner(host_.env.peers()[host_.self()], *update.mutable_owner());
  update.set_previous(version_);
  update.set_version(version_);
  update.set_from_empty(!table_.has_entries(host_.self()));
  update.set_sees_older_peer(sees_older_peer_);
  update.set_forbids_routes(forbids_routes_);
  return update;
}

void Advertiser::flush() {
  const bool hastens = host_.env.now() < hastens_until_;
  while (started_ && !unsent_.empty() &&
         unconfirmed_.size() < (hastens ? hastened_unconfirmed_max : unconfirmed_max)) {
    Change change = std::move(unsent_.front());
    unsent_.pop_front();
    pb::Update& update = change.update;
    update.MergeFrom(heading());
    update.set_version(++version_);
    const Buffer body = Buffer::copy_of(update.SerializeAsString());
    if (change.is_request) {
      std::vector<std::uint64_t> ids;
      for (const pb::Filter& filter : update.filters()) ids.push_back(filter.id());
      send_request(
          body,
          [this, ids] {
            for (const std::uint64_t id : ids) activate(id);
          },
          send_attempts);
    } else {
      unconfirmed_.insert(version_);
      const bool restricts = std::ranges::any_of(update.names(), [](const pb::Name& name) {
        return (name.flags() & name_flag::restricted) != 0;
      });
      send_change(body, version_, {change.defines, restricts}, send_attempts);
    }
    on_news(table_.apply(host_.self(), update, host_.env.now()));
    if (hastens) {
      pb::Frame frame;
      *frame.mutable_change() = update;
      for (const PeerRef owner : table_.owners()) host_.send(owner, frame);
      for (const Done& sent : change.on_sent) sent();
    }
    remind_at_ = std::min(remind_at_, host_.env.now() + reminder_interval * host_.heartbeat());
  }
}

void Advertiser::send_request(const Buffer& body, const Done& done, unsigned attempts) {
  const auto answered = [=, this](const scribe::RequestOutcome& outcome) {
    const bool was_sent = outcome.members.has_value() || outcome.declined != 0;
    if (!was_sent && attempts > 1) return send_request(body, done, attempts - 1);
    done();
  };
  host_.scribe.request(table_group(), body,
                       {.to_all = true, .within = 2 * host_.heartbeat(), .reachable_only = true},
                       answered);
}

void Advertiser::send_change(const Buffer& body, std::uint64_t version, Stakes stakes,
                             unsigned attempts) {
  const MonoTime sent_at = host_.env.now();
  const auto acknowledged = [=, this](const scribe::PublishOutcome& outcome) {
    if (outcome.error && attempts > 1) return send_change(body, version, stakes, attempts - 1);
    if (outcome.reach.complete) return confirm(version);
    quick_reminders_ = reminders_after_doubt;
    doubted_ = std::max(doubted_, std::pair(version, sent_at));
    given_up_[version] = std::max(host_.env.now(), sent_at + age_error_max);
    while (given_up_.begin()->second < host_.env.now() - doubt_lifetime * host_.heartbeat())
      given_up_.erase(given_up_.begin());
    remind();
    if (!stakes.definition && !stakes.access_list) return confirm(version);
    if (stakes.definition) gossip(version);
    // After a heartbeat, subscribers refuse a publisher that has not heard of the list.
    const Duration wait = host_.heartbeat() / (stakes.access_list ? 1 : 2) +
                          2 * host_.pastry.round_trips().for_answer();
    delayed_.emplace_back(host_.env.wake_after(wait), version);
  };
  host_.scribe.publish(table_group(), wire::AckMode::members, body, acknowledged,
                       {.within = host_.heartbeat() + host_.pastry.round_trips().for_answer()});
}

// Peers below a failed one in the table's tree learn that they are behind, and fetch the change.
void Advertiser::gossip(std::uint64_t version) const {
  pb::Frame frame;
  pb::Update& update = *frame.mutable_gossip() = heading();
  update.set_previous(version);
  update.set_version(version);
  update.set_from_empty(false);
  host_.gossip(frame);
}

bool Advertiser::is_loss(const pb::Doubt& doubt) const {
  const auto found = given_up_.find(doubt.version());
  return found != given_up_.end() &&
         host_.env.now() - std::chrono::milliseconds(doubt.age_ms()) >= found->second;
}

void Advertiser::confirm(std::uint64_t version) {
  unconfirmed_.erase(version);
  flush();
  run_waiters();
}

void Advertiser::run_waiters() {
  while (!waiters_.empty() && waiters_.front().first <= version_ &&
         (unconfirmed_.empty() || waiters_.front().first < *unconfirmed_.begin())) {
    const Done done = std::move(waiters_.front().second);
    waiters_.pop_front();
    done();
  }
}

void Advertiser::remind(bool after_loss) {
  tells_ended_ |= after_loss;
  if (version_ == 0) return;
  remind_at_ = std::min(remind_at_, std::max(host_.env.now(), reminded_at_ + host_.heartbeat()));
  host_.env.wake_at(remind_at_);
}

void Advertiser::ask_owners() {
  pb::Update update = heading();
  update.set_asks_owners(true);
  broadcast(update);
}

void Advertiser::broadcast(const pb::Update& update) {
  host_.scribe.publish(table_group(), wire::AckMode::root,
                       Buffer::copy_of(update.SerializeAsString()), [](const auto&) {});
}

void Advertiser::start() {
  started_ = true;
  // No publish may come before the subjects of the definitions that were on disk.
  host_.scribe.for_each_root_state([this](const wire::GroupState& state) {
    if (!state.subjects.empty()) review_log(state.group);
  });
  if (!logs_.empty()) flush();
  host_.env.wake_after({});
}

void Advertiser::depart() {
  skips_told_at_ = {};
  report_skipped({});
  while (!filters_.empty()) remove_filter(filters_.begin()->first);
  flush();
  started_ = false;
}

void Advertiser::tick() {
  const MonoTime now = host_.env.now();
  while (!postponed_.empty() && postponed_.begin()->first <= now)
    announce(postponed_.extract(postponed_.begin()).mapped());
  if (!postponed_.empty()) host_.env.wake_at(postponed_.begin()->first);
  for (const Id& id : std::exchange(changed_states_, {})) {
    review(id);
    review_log(id);
  }
  if (now >= waivers_at_) {
    waivers_at_ = never;
    for (const Id& id : std::exchange(waivers_due_, {})) review(id);
  }
  for (; !definitions_.empty() && definitions_.front().first <= now; definitions_.pop_front()) {
    const auto group = groups_.find(definitions_.front().second);
    if (group == groups_.end() || group->second.defined_until > now) continue;
    group->second.defined = 0;
    review(definitions_.front().second);
  }
  for (; !delayed_.empty() && delayed_.front().first <= now; delayed_.pop_front())
    unconfirmed_.erase(delayed_.front().second);
  flush();
  run_waiters();
  await_listing();

  if (now >= remind_at_) {
    pb::Update reminder = heading();
    if (std::exchange(tells_ended_, false) || quick_reminders_ != 0) {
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
    }
    broadcast(reminder);
    reminded_at_ = now;
    remind_at_ =
        table_.has_entries(host_.self()) ? now + reminder_interval * host_.heartbeat() : never;
    if (quick_reminders_ != 0 && --quick_reminders_ != 0) remind();
  }
  host_.env.wake_at(
      std::min({remind_at_, waivers_at_, definitions_.empty() ? never : definitions_.front().first,
                delayed_.empty() ? never : delayed_.front().first}));
}

}  // namespace canopy::interest
