#include "overlay/interest/advertiser.hpp"

#include <algorithm>

#include <canopy/pattern.hpp>

#include "base/mix.hpp"
#include "overlay/scribe/common/access.hpp"
#include "overlay/scribe/recovery/records.hpp"
#include "overlay/wire/durable_messages.hpp"

namespace canopy::interest {
namespace {

constexpr int definition_lifetime = 30;  // A creator advertises a group for this many heartbeats.
constexpr int failure_heartbeats = 5;    // A silent neighbour counts as missing after this many.
constexpr std::ptrdiff_t late_members_max = 1024;

}  // namespace

// --- Filters ---

// Activates the filter at once if the table has the groups that it matches. Otherwise it sends the
// request for those groups, and on_answered() activates it.
std::uint64_t Advertiser::add_filter(Filter added, Done done) {
  ++last_filter_;
  // Ids break ties between members with the same identity, so those must differ across peers too.
  added.id = added.identity != 0 ? mix64(host_.own_mark() + last_filter_) : last_filter_;
  const std::uint64_t id = added.id;
  if (added.is_literal_route()) ++literal_routes_;
  const Filter& filter =
      filters_.emplace(id, OwnFilter{std::move(added), std::move(done)}).first->second.filter;
  const Targets* same = index_.find(filter.name, filter.literal);
  const bool is_covered = is_inbox(filter.name.name) || (same && same->skips_groups()) ||
                          filter.is_literal_route() ||
                          (is_any_inbox(filter.name.name) && index_.uses_routes());
  // A direct subscription that replaces the route of a deleted group must leave no gap.
  const NameCounts* counts =
      same && filter.literal && !same->routes.empty() ? index_.find_name(same->hash) : nullptr;
  if (is_covered || (counts && counts->created != 0)) {
    activate(id);
  } else {
    changes_.set_filter(filter, true);
  }
  return id;
}

void Advertiser::activate(std::uint64_t id) {
  const auto found = filters_.find(id);
  if (found == filters_.end() || found->second.filter.is_active()) return;
  Filter& filter = found->second.filter;
  filter.stage = FilterStage::active;
  if (filter.is_literal_route()) {
    const NameCounts* counts = index_.find_name(hash_name(filter.name.creator, filter.name.name));
    filter.lists_members = counts && counts->listing_routes != 0;
  }
  changes_.set_filter(filter, filter.is_literal_route() && !filter.lists_members);
  changes_.when_confirmed([this, id] {
    const auto kept = filters_.find(id);
    if (kept == filters_.end()) return;
    const Done done = std::exchange(kept->second.done, nullptr);
    done();
  });
}

void Advertiser::on_answered(std::uint64_t id, bool is_complete) {
  const Filter* filter = find_filter(id);
  if (!filter || !filter->is_literal_route()) {
    activate(id);
  } else if (is_complete) {
    review_route(id);
  } else {
    // The peer that has not answered is either slow, or will be missing by then.
    unanswered_.emplace_back(host_.env.wake_after(failure_heartbeats * host_.heartbeat()), id);
  }
}

// A missing peer may have a member of the route's group, so publishers keep sending to the group
// for as long as that member may return.
void Advertiser::review_route(std::uint64_t route) {
  if (host_.scribe.is_peer_missing()) {
    postponed_.emplace_back(host_.env.wake_after(host_.config.outage_max()), route);
  } else {
    list_members(route);
  }
}

void Advertiser::list_members(std::uint64_t route) {
  const auto found = filters_.find(route);
  if (found == filters_.end()) return;
  found->second.filter.lists_members = true;
  changes_.set_filter(found->second.filter, false);
}

void Advertiser::send_directly(std::uint64_t id, Done sent) {
  const Filter& filter = filters_.at(id).filter;
  if (!index_.uses_routes()) return;
  if (filter.is_active()) {
    changes_.send_directly(std::move(sent));
    return;
  }
  // An inactive filter first goes straight to all peers. It becomes provisional once they have said
  // that they hold no definition that it matches, and is then sent to them again.
  if (!host_.is_small_ring()) return;
  const auto use = [this, id, sent = std::move(sent)] {
    const auto found = filters_.find(id);
    if (found == filters_.end()) return;
    if (Filter& kept = found->second.filter; kept.stage == FilterStage::inactive) {
      kept.stage = FilterStage::provisional;
      changes_.set_filter(kept, false);
    }
    changes_.send_directly(sent);
  };
  changes_.send_directly([this, use] { early_start_.when_defined(use); });
}

void Advertiser::set_in_tree(std::uint64_t id) {
  Filter& filter = filters_.at(id).filter;
  if (filter.kind != FilterKind::route_only) return;
  filter.kind = FilterKind::route;
  changes_.set_filter(filter, false);
}

void Advertiser::remove_filter(std::uint64_t id) {
  const auto entry = filters_.extract(id);
  if (!entry) return;
  const Filter& filter = entry.mapped().filter;
  if (filter.is_literal_route()) --literal_routes_;
  changes_.remove_filter(filter);
}

void Advertiser::add_away_copy(std::uint64_t id) {
  const Filter* found = find_filter(id);
  if (!found || !found->is_active()) return;
  Filter copy = *found;
  copy.id = ++last_filter_;
  copy.identity = 0;
  copy.stage = FilterStage::away;
  changes_.set_filter(copy, false);
  away_.emplace_back(host_.env.wake_after(host_.config.outage_max()), copy.id);
  filters_.emplace(away_.back().second, OwnFilter{std::move(copy), Done()});
}

std::vector<wire::GroupName> Advertiser::routed_names() const {
  std::vector<wire::GroupName> names;
  for (const auto& [id, own] : filters_)
    if (own.filter.is_literal_route()) names.push_back(own.filter.name);
  return names;
}

// --- Logs ---

std::vector<std::uint64_t> Advertiser::add_subjects(const wire::GroupName& log,
                                                    const Buffer& subjects, const Done& done) {
  durable::Subjects parsed;
  durable::parse(subjects.view(), parsed);
  const auto left = std::make_shared<int>(parsed.patterns_size());
  std::vector<std::uint64_t> filters;
  for (const std::string& pattern : parsed.patterns()) {
    Filter subject{.name = {pattern, log.creator},
                   .kind = FilterKind::log_subject,
                   .token_key = parsed.token_key(),
                   .log = log.name};
    filters.push_back(add_filter(std::move(subject), [left, done] {
      --*left;
      if (*left == 0) done();
    }));
  }
  return filters;
}

// The log's root and replicas advertise its subjects, rather than its gateway. While the gateway is
// away, publishes therefore fail instead of skipping the log.
void Advertiser::update_subjects(const Id& id) {
  const wire::GroupState* state = host_.scribe.root_state(id);
  const Buffer subjects = state && !state->deleted() ? state->subjects : Buffer();
  if (const auto found = logs_.find(id); found != logs_.end()) {
    if (found->second.subjects == subjects) return;
    for (const std::uint64_t filter : found->second.filters) remove_filter(filter);
    logs_.erase(found);
  }
  if (!subjects.empty()) logs_[id] = {subjects, add_subjects(state->name, subjects, [] {})};
}

// These filters can be removed once they are active, because the root has sent its own filters
// before it answered the request for these.
void Advertiser::introduce_log(const wire::GroupName& name, const Buffer& subjects, Done done) {
  const auto filters = std::make_shared<std::vector<std::uint64_t>>();
  *filters = add_subjects(name, subjects, [this, filters, done = std::move(done)] {
    for (const std::uint64_t filter : *filters) remove_filter(filter);
    done();
  });
}

// --- Groups ---

bool Advertiser::add_member(const Id& id, const wire::GroupName& name, bool reads_streams) {
  Group& group = groups_[id];
  group.name = name;
  if (group.reads_streams && !reads_streams && group.announced != 0) await_member(id, group);
  group.reads_streams = reads_streams;
  if (!group.member) group.member_since = host_.env.now();
  group.member = true;
  // A publisher that has missed the end of a filter still skips the groups that have no entry.
  const MonoTime recently = host_.env.now() - doubt_lifetime * host_.heartbeat();
  const bool needs_entry = !reads_streams || table_.had_filter(name, recently);
  const bool has_entry = update_entry(id, false, needs_entry);
  return !has_entry;
}

void Advertiser::remove_member(const Id& id) {
  const auto found = groups_.find(id);
  if (found == groups_.end() || !found->second.member) return;
  Group& group = found->second;
  if (group.reads_streams && group.announced != 0) await_member(id, group);
  group.member = false;
  group.reads_streams = false;
  update_entry(id);
}

// A subscriber that has ended may resume, so publishers must keep sending to the group for as long
// as its ledger reaches back.
void Advertiser::await_member(const Id& id, Group& group) {
  const bool is_awaited = group.awaited_until != MonoTime();
  group.awaited_until = host_.env.wake_after(scribe::recovery::ledger_lifetime(host_.config));
  if (!is_awaited) awaited_.emplace(group.awaited_until, id);
}

void Advertiser::add_flag(const Id& id, std::uint32_t flag) {
  const auto found = groups_.find(id);
  if (found == groups_.end() || (found->second.announced & name_flag::created) != 0) return;
  found->second.added_flags |= flag;
  update_entry(id, true);
}

bool Advertiser::add_definition(const wire::GroupName& name, bool restricted) {
  const Id id = scribe::group_id(name, Id::bits);
  Group& group = groups_[id];
  group.name = name;
  group.defined = name_flag::created | (restricted ? name_flag::restricted : 0);
  group.defined_until = host_.env.wake_after(definition_lifetime * host_.heartbeat());
  definitions_.emplace_back(group.defined_until, id);
  // The change is marked even though the entry of a root or replica may be on its way already,
  // because only a marked change is gossiped if its round is incomplete.
  if (!update_entry(id, true)) return true;
  changes_.mark_definition();
  return false;
}

void Advertiser::list_created(const Id& id) {
  Group& group = groups_.at(id);
  group.defined |= name_flag::created;
  group.defined_until = host_.env.wake_after(definition_lifetime * host_.heartbeat());
  definitions_.emplace_back(group.defined_until, id);
  update_entry(id, false, true);
}

void Advertiser::root_state_changed(const Id& id) {
  if (changed_states_.empty()) host_.env.wake_after({});
  if (changed_states_.empty() || changed_states_.back() != id) changed_states_.push_back(id);
}

// Brings the group's entry up to date, and returns whether it has one. A group gets an entry if a
// filter matches it, if it is an inbox, or if the caller says that one is `needed`. The entry then
// outlives that filter. With `repeat`, it is sent even if it has not changed.
bool Advertiser::update_entry(const Id& id, bool repeat, bool needed) {
  auto found = groups_.find(id);
  const wire::GroupState* state = host_.scribe.root_state(id);
  if (found == groups_.end() && (!state || scribe::is_internal(state->name))) return false;
  if (found == groups_.end() || found->second.announced == 0) {
    const wire::GroupName& name = found == groups_.end() ? state->name : found->second.name;
    index_.match(name.creator, name.name, matches_);
    if (matches_.empty() && !is_any_inbox(name.name) && !needed) {
      unannounced_.note(name, id);
      if (found != groups_.end() && !found->second.member && found->second.defined == 0)
        groups_.erase(found);
      return false;
    }
    if (found == groups_.end()) found = groups_.emplace(id, Group{name}).first;
    // Only the root knows of members that left before the group was in the table.
    if (host_.scribe.was_left(id)) await_member(id, found->second);
  }

  Group& group = found->second;
  std::uint32_t flags = group.defined | (group.member ? name_flag::member : 0);
  if (group.awaited_until != MonoTime()) flags |= name_flag::awaited;
  if (state) flags |= name_flag::known;
  if (state && (state->created || state->deleted())) flags |= name_flag::created;
  if (state && state->deleted()) flags |= name_flag::deleted;
  if (state && scribe::restricts_joining(state->access)) flags |= name_flag::restricted;
  // A tombstone without a list keeps its name closed.
  if (state && state->deleted() && !state->access) flags |= name_flag::restricted;
  if (group.member && !group.reads_streams) flags |= name_flag::routed;
  const std::uint64_t hash = hash_name(group.name.creator, group.name.name);
  if (state && (flags & name_flag::created) == 0) {
    rooted_[hash] = id;
    // The ledger lacks the messages that take only routes.
    const NameCounts* counts = index_.find_name(hash);
    if (counts && counts->is_bypassed() && !name_flag::reads_streams(flags))
      host_.scribe.note_bypass(id);
  } else {
    rooted_.erase(hash);
  }
  if (!group.member) group.added_flags &= ~name_flag::resumed;
  if (flags != 0)
    flags |= group.added_flags | (is_any_inbox(group.name.name) ? 0 : name_flag::no_inbox);
  const bool has_changed = group.announced != flags;
  group.announced = flags;
  if (has_changed || repeat) changes_.set_name(hash, flags);
  if (flags == 0) groups_.erase(found);
  return flags != 0;
}

void Advertiser::on_news(const Table::News& news) {
  announce_matching(news.texts);
  // A root must notice that publishers bypass it. The id is copied, because the update may erase it
  // from `rooted_`.
  for (const std::uint64_t hash : news.changed_names) {
    if (const auto found = rooted_.find(hash); found != rooted_.end())
      update_entry(Id(found->second));
  }
}

void Advertiser::find_unannounced(const wire::GroupName& pattern, std::vector<Id>& found) {
  if (!unannounced_.is_built()) {
    UnannouncedGroups::ByName all;
    for (const auto& [id, group] : groups_)
      if (group.announced == 0) all.emplace(std::pair(group.name.creator, group.name.name), id);
    host_.scribe.for_each_root_state([&](const wire::GroupState& state) {
      if (!groups_.contains(state.group) && !scribe::is_internal(state.name))
        all.emplace(std::pair(state.name.creator, state.name.name), state.group);
    });
    unannounced_.build(std::move(all));
  }
  unannounced_.take_matching(pattern, found);
}

// Reports a loss to the members that got their entries after this filter had begun, and long before
// this peer learned of it. Publishers beyond a partition take such a member to be as young as its
// entry, so they do not report the messages that they had sent only to the filter before.
void Advertiser::report_late_members(const Filter& filter) {
  const MonoTime now = host_.env.now();
  if (late_members_.empty() || filter.since >= late_members_.back().first) return;
  std::vector<Id> missed;
  std::erase_if(late_members_, [&](const auto& late) {
    const auto& [at, id] = late;
    if (at <= filter.since || now < at + host_.heartbeat()) return false;
    const auto group = groups_.find(id);
    if (group == groups_.end() || !group->second.member || group->second.member_since > at)
      return true;
    const wire::GroupName& name = group->second.name;
    if (name.creator != filter.name.creator || !pattern_matches(filter.name.name, name.name))
      return false;
    missed.push_back(id);
    return true;
  });
  for (const Id& id : missed) on_missed_(id);
}

// Whether another peer had put the group into the table well before then, and ahead of every
// filter. Publishers have then been sending to the group.
bool Advertiser::was_listed(const wire::GroupName& name, MonoTime time) const {
  const std::uint64_t hash = hash_name(name.creator, name.name);
  return !table_.members_of(hash, time - host_.heartbeat(), name_flag::known).empty() &&
         table_.members_of(hash, never, name_flag::overtaken).empty() &&
         table_.bypassed_until(hash) == MonoTime::min();
}

void Advertiser::announce_matching(const std::vector<Filter>& texts) {
  const MonoTime seen_at = host_.env.now();
  std::vector<Id> matched;
  for (const Filter& filter : texts) {
    if (is_inbox(filter.name.name)) continue;
    report_late_members(filter);
    if (filter.literal) {
      matched.push_back(scribe::group_id(filter.name, Id::bits));
    } else {
      find_unannounced(filter.name, matched);
    }
  }
  std::vector<std::pair<Id, bool>> added;  // The flag says whether this peer was a member.
  for (const Id& id : matched) {
    const auto group = groups_.find(id);
    const bool is_new = group == groups_.end() || group->second.announced == 0;
    const bool has_entry = update_entry(id);
    if (!has_entry || !is_new) continue;
    // A peer that is still starting has received its groups from roots that had announced them.
    const bool member = groups_.at(id).member;
    if (member || index_.state() == Index::State::current) added.emplace_back(id, member);
    if (member) late_members_.emplace_back(seen_at, id);
  }
  if (added.empty()) return;
  if (std::ssize(late_members_) > late_members_max)
    late_members_.erase(late_members_.begin(), late_members_.end() - late_members_max);
  // If a matching filter is active by the time all peers have the entry, its owner has not waited
  // for this peer, and publishers may have skipped the group.
  changes_.when_confirmed([this, seen_at, added = std::move(added)] {
    for (const auto& [id, member] : added) {
      const auto group = groups_.find(id);
      if (group == groups_.end()) continue;
      index_.match(group->second.name.creator, group->second.name.name, matches_);
      // The same holds if publishers have bypassed the group's root, or if a route is so old that
      // they may have done so without this peer's knowledge.
      const wire::GroupName& name = group->second.name;
      const auto is_old = [&](const Entry* route) {
        return route->lists_members && route->since + age_error_max < seen_at;
      };
      const bool is_late =
          member && (table_.bypassed_until(hash_name(name.creator, name.name)) != MonoTime::min() ||
                     (!matches_.empty() && std::ranges::any_of(matches_.back()->routes, is_old)));
      if (!is_late &&
          (was_listed(name, seen_at) || std::ranges::none_of(matches_, &Targets::skips_groups)))
        continue;
      add_flag(id, name_flag::overtaken);
      if (member) on_missed_(id);
    }
  });
}

// A group's entry outlives its filter. So if a member has no entry, this peer never saw the filter,
// and publishers have skipped the group while that filter lasted.
void Advertiser::report_ended(const pb::Filter& ended) {
  const MonoTime ended_at = host_.env.now() - std::chrono::milliseconds(ended.age_ms());
  std::vector<Id> matched;
  find_unannounced({ended.text(), ended.creator()}, matched);
  for (const Id& id : matched) {
    if (update_entry(id)) continue;
    const auto group = groups_.find(id);
    if (group == groups_.end() || !group->second.member || group->second.member_since >= ended_at)
      continue;
    if (was_listed(group->second.name, host_.env.now())) continue;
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

// --- Life and time ---

void Advertiser::start() {
  changes_.start();
  // The subjects of the definitions that were on disk must be in the table before any publish.
  host_.scribe.for_each_root_state([this](const wire::GroupState& state) {
    if (!state.subjects.empty()) update_subjects(state.group);
  });
  if (!logs_.empty()) changes_.flush();
}

void Advertiser::depart() {
  for (auto next = filters_.begin(); next != filters_.end();) {
    const auto& [id, own] = *next++;
    if (!own.filter.is_away()) remove_filter(std::uint64_t{id});  // The removal destroys `id`.
  }
  changes_.depart();
}

void Advertiser::end_waits(MonoTime now) {
  while (!awaited_.empty() && awaited_.begin()->first <= now) {
    const Id id = awaited_.extract(awaited_.begin()).mapped();
    MonoTime& until = groups_.at(id).awaited_until;
    if (until > now) {
      awaited_.emplace(until, id);
    } else {
      until = {};
      update_entry(id);
    }
  }
  if (!awaited_.empty()) host_.env.wake_at(awaited_.begin()->first);
}

void Advertiser::tick() {
  const MonoTime now = host_.env.now();
  for (; !away_.empty() && away_.front().first <= now; away_.pop_front())
    remove_filter(away_.front().second);
  if (!away_.empty()) host_.env.wake_at(away_.front().first);
  for (const Id& id : std::exchange(changed_states_, {})) {
    update_entry(id);
    update_subjects(id);
  }
  for (; !unanswered_.empty() && unanswered_.front().first <= now; unanswered_.pop_front())
    review_route(unanswered_.front().second);
  for (; !postponed_.empty() && postponed_.front().first <= now; postponed_.pop_front())
    list_members(postponed_.front().second);
  for (const auto* waiting : {&unanswered_, &postponed_})
    if (!waiting->empty()) host_.env.wake_at(waiting->front().first);
  for (; !definitions_.empty() && definitions_.front().first <= now; definitions_.pop_front()) {
    const auto group = groups_.find(definitions_.front().second);
    if (group == groups_.end() || group->second.defined_until > now) continue;
    group->second.defined = 0;
    update_entry(definitions_.front().second);
  }
  end_waits(now);
  changes_.tick();
  if (!definitions_.empty()) host_.env.wake_at(definitions_.front().first);
}

}  // namespace canopy::interest
