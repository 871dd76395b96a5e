#include "overlay/peer/memberships/memberships.hpp"

#include <algorithm>
#include <utility>

#include <boost/container/small_vector.hpp>
#include <fmt/format.h>

#include "base/error_cause.hpp"
#include "base/find.hpp"
#include "base/text.hpp"
#include "overlay/peer/common/values.hpp"
#include "overlay/scribe/common/access.hpp"
#include "overlay/scribe/state/loss_meter.hpp"
#include "overlay/wire/batch.hpp"

namespace canopy::node {

namespace {

// Only NATS clients have one order for all their subscriptions.
bool outlasts_group(const Follower& follower) { return follower.order != nullptr; }

}  // namespace

Memberships::Memberships(scribe::Scribe& scribe, delivery::Parts& interest, durable::Client& logs,
                         peer::CatalogReplicas& catalogs, peer::Host& host,
                         const NodeOptions& options)
    : scribe_(scribe),
      interest_(interest),
      logs_(logs),
      catalogs_(catalogs),
      host_(host),
      limits_(options),
      requests_(host.handle(),
                [this](const wire::MessageId& id, bool leaving) {
                  requests_.settled(id);
                  scribe_.decline(id, leaving);
                }),
      replay_gate_(logs.host()),
      cursors_(groups_, scribe, interest, host, decoder_, flow_, last_,
               [this](const Group& group, Follower& follower) {
                 switch_to_log(group, follower, /*heard=*/1);
               }) {}

void Memberships::join(const wire::GroupName& name, peer::GroupJoin kind,
                       const JoinOptions& options, std::shared_ptr<Join> join) {
  Waiting waiting{options, std::move(join), nullptr, kind,
                  detail::OrderedRoom::is_in(options.shared_room)};
  const Id id = scribe::group_id(name, Id::bits);
  const bool replays = kind.needs_log || kind.resumes_log;
  if (!replays || (groups_.contains(id) && scribe_.is_durable(id)))
    return enter(name, std::move(waiting));
  if (const auto error = check_room(replay_gate_.size())) return waiting.fail(error);
  replay_gate_.check(name, kind, [this, name, waiting](boost::system::error_code error) {
    if (error) return waiting.fail(error);
    if (!waiting.join->claimed()) enter(name, waiting);
  });
}

void Memberships::observe(const wire::GroupName& name, GroupObserver& observer) {
  enter(name, {{}, nullptr, &observer});
}

void Memberships::stop_observing(const Id& id, const GroupObserver& observer) {
  Group& group = groups_.at(id);
  std::erase(group.observers, &observer);
  waiting_ -= std::erase_if(group.waiting,
                            [&](const Waiting& waiting) { return waiting.observer == &observer; });
  leave_if_unused(id);
}

boost::system::error_code Memberships::check_room(std::size_t subscriptions) {
  return subscriptions < subscriptions_max_ ? boost::system::error_code() : refuse();
}

boost::system::error_code Memberships::refuse() {
  ++refused_;
  return explained(errc::limit, ErrorCause::table_full,
                   "this peer has as many subscriptions as --limit-groups allows");
}

void Memberships::enter(const wire::GroupName& name, Waiting waiting) {
  const Id id = scribe::group_id(name, Id::bits);
  const bool full = subscriptions_ + waiting_ >= subscriptions_max_ ||
                    (groups_.size() >= limits_.groups_joined_max && !groups_.contains(id));
  if (full) return waiting.fail(refuse());
  auto [position, fresh] = groups_.try_emplace(id);
  Group& group = position->second;
  if (fresh) {
    group.name = name;
  } else if (group.name != name) {
    return waiting.fail(errc::name_conflict);
  }
  if (waiting.takes_route) head_starts_.consider([this, id] { start_early(id); });
  if (group.joined) return admit(id, group, std::move(waiting));
  group.waiting.push_back(std::move(waiting));
  ++waiting_;
  if (!fresh) return;
  group.token = group.waiting.back().options.token;
  start_join(id, group);
}

void Memberships::start_join(const Id& id, Group& group) {
  scribe_.join(
      group.name, [this, id](boost::system::error_code error) { joined(id, error); },
      token_key(group.token));
}

// Of those that wait, the first with one that was not shown yet.
bool Memberships::try_other_token(const Id& id, Group& group) {
  const auto shown = [&](const Waiting& waiting) { return waiting.options.token == group.token; };
  for (const Waiting& waiting : group.waiting) {
    if (shown(waiting)) waiting.fail(errc::denied);
  }
  waiting_ -= std::erase_if(group.waiting, shown);
  if (group.waiting.empty()) return false;
  group.token = group.waiting.front().options.token;
  start_join(id, group);
  return true;
}

// The node shows one token for all of its subscriptions. If none has the right any more, Scribe
// ends the membership.
scribe::TokenKey Memberships::rights_changed(const Id& id, const Id& self,
                                             const wire::Grant& before, const wire::Grant& now) {
  Group* group = find_mapped(groups_, id);
  if (!group || !group->joined || scribe::grants(now, self)) return nullptr;
  const auto admits = [](const wire::Grant& grant, const std::string& token) {
    const scribe::TokenKey key = token_key(token);
    return key && scribe::grants(grant, key->public_key());
  };
  const std::string* admitted = nullptr;
  for (const Follower& follower : group->subscriptions) {
    const std::string& token = follower.subscription().options().token;
    if (!admitted && admits(now, token)) admitted = &token;
  }
  if (!admitted) return nullptr;
  group->token = *admitted;
  subscriptions_ -= std::erase_if(group->subscriptions, [&](Follower& follower) {
    const std::string& token = follower.subscription().options().token;
    const bool had_right = scribe::grants(before, self) || admits(before, token);
    if (!had_right || admits(now, token)) return false;
    if (follower.reader) follower.reader->stop(errc::denied);
    follower.detach(errc::denied);
    return true;
  });
  if (group->route) group->route->followers_changed();
  return token_key(group->token);
}

void Memberships::joined(const Id& id, boost::system::error_code error) {
  auto position = groups_.find(id);
  if (position == groups_.end()) return;  // the node has stopped meanwhile
  if (error == errc::denied && try_other_token(id, position->second)) return;
  const wire::GroupName& name = position->second.name;
  if (error == errc::timed_out && interest_.index().is_protected(name.creator, name.name))
    error = explained(errc::timed_out, ErrorCause::out_of_reach);
  if (error) return detached(id, error);
  Group& group = position->second;
  group.joined = true;
  waiting_ -= group.waiting.size();
  for (Waiting& waiting : std::exchange(group.waiting, {})) admit(id, group, std::move(waiting));
  head_starts_.end(group.head_start);
  leave_if_unused(id);
}

void Memberships::admit(const Id& id, Group& group, Waiting waiting) {
  if (waiting.observer) return subscribe(id, group, waiting);
  // A route is in use before publishers know of the group's definition, so it must not matter.
  const bool reads_streams =
      !waiting.takes_route || scribe_.history(id) || scribe_.access_version(id) != 0 ||
      LogReader::is_needed(logs_, id, waiting.kind) || (!group.route && !interest_.admits_route());
  waiting.takes_route = !reads_streams;
  if (group.advertisement == 0 || (reads_streams && !group.reads_streams))
    advertise(id, group, reads_streams);
  if (!reads_streams && !group.route) add_route(id, group);
  if (group.advertised && (reads_streams || group.route->is_active())) {
    // A node that departs has left its trees.
    if (!scribe_.is_member(id)) return waiting.fail(errc::shutting_down);
    return subscribe(id, group, waiting);
  }
  group.waiting.push_back(std::move(waiting));
  ++waiting_;
}

void Memberships::add_route(const Id& id, Group& group) {
  group.route = std::make_unique<RouteInlet>(*this, interest_, group.subscriptions,
                                             interest::Filter{.name = group.name, .literal = true},
                                             [this, id] {
                                               if (scribe_.view(id) && groups_.at(id).joined)
                                                 joined(id, {});
                                             });
}

// A created group does not use the route. After a deletion, publishers wait for it to be replaced
// (delivery/deleted_names.hpp).
void Memberships::add_standby_route(const Id& id) {
  const bool is_created =
      scribe_.history(id) || scribe_.access_version(id) != 0 || scribe_.is_durable(id);
  if (!is_created || scribe_.restricts_joining(id) || !interest_.admits_route()) return;
  interest_.list_created(id, host_.posting([this, id] {
    Group* group = find_mapped(groups_, id);
    if (group && !group->route && std::ranges::any_of(group->subscriptions, outlasts_group))
      add_route(id, *group);
  }));
}

Memberships::Group* Memberships::awaiting_head_start(const Id& id) {
  Group* group = find_mapped(groups_, id);
  return group && std::ranges::any_of(group->waiting, &Waiting::takes_route) ? group : nullptr;
}

// The route serves such subscriptions, so they need neither the root nor the tree to begin.
void Memberships::start_early(const Id& id) {
  const auto start = [this, id] {
    Group* group = awaiting_head_start(id);
    if (!group || !group->route) return;
    if (!group->joined) head_starts_.begin(group->head_start);
    for (Waiting& waiting : std::exchange(group->waiting, {})) {
      if (!waiting.takes_route) {
        group->waiting.push_back(std::move(waiting));
        continue;
      }
      --waiting_;
      subscribe(id, *group, waiting, true);
    }
    leave_if_unused(id);
  };
  const Group* found = awaiting_head_start(id);
  if (!found) return;
  if (found->route) return interest_.send_directly(found->route->id(), start);
  if (!interest_.is_small_ring()) return;
  interest_.early_start().when_not_created(found->name, [this, id, start] {
    Group* group = awaiting_head_start(id);
    if (!group || (!group->route && (group->joined || !interest_.admits_route()))) return;
    if (group->advertisement == 0) advertise(id, *group, false);
    if (!group->route) add_route(id, *group);
    interest_.send_directly(group->route->id(), start);
  });
}

void Memberships::advertise(const Id& id, Group& group, bool reads_streams) {
  const std::uint64_t number = group.advertisement = ++advertisements_;
  group.reads_streams = reads_streams;
  group.advertised = interest_.add_member(id, group.name, reads_streams,
                                          [this, id, number] { advertised(id, number); });
}

// Tells publishers when the last subscription with a route, or the last without one, has ended.
void Memberships::review_route(const Id& id, Group& group) {
  const auto has = [&](bool routed) {
    return std::ranges::any_of(group.subscriptions,
                               [=](const Follower& one) { return one.takes_route == routed; }) ||
           std::ranges::any_of(group.waiting,
                               [=](const Waiting& one) { return one.takes_route == routed; });
  };
  if (!group.route) return;
  if (!has(true) && std::ranges::none_of(group.subscriptions, outlasts_group))
    return std::exchange(group.route, nullptr)->withdraw();
  if (group.reads_streams && !has(false)) advertise(id, group, false);
}

void Memberships::advertised(const Id& id, std::uint64_t number) {
  const auto position = groups_.find(id);
  if (position == groups_.end() || position->second.advertisement != number) return;
  position->second.advertised = true;
  // Without a view, detached() or end() fails the joins.
  if (scribe_.view(id) && position->second.joined) joined(id, {});
}

Follower Memberships::make_follower(const wire::GroupName& name, JoinOptions options) {
  ++subscriptions_made_;
  if (!is_valid_name(options.name))
    options.name = fmt::format("subscription {}", subscriptions_made_);
  const FlowPolicy policy = options.flow.value_or(limits_.flow.policy);
  options.flow = policy;
  const auto state = host_.make_queue(to_group_name(name), options);
  state->allow_overshoot(limits_.flow.budget_bytes);
  state->count_losses_in(lost_);
  work_.watch(state);
  Follower follower(state);
  follower.lag = LagDetector(policy, !state->keeps_jobs());
  follower.subscription().set_paced(follower.lag.paced());
  watch_.add(follower);
  return follower;
}

void Memberships::subscribe(const Id& id, Group& group, const Waiting& waiting, bool is_early) {
  if (waiting.observer) {
    group.observers.push_back(waiting.observer);
    return waiting.observer->joined({});
  }
  JoinOptions options = waiting.options;
  // A position of an ordered group or a log has no cursor, and one without a position has no past.
  const bool can_resume = options.resume_after && options.resume_after->epoch == 0;
  const bool has_become_durable = can_resume && scribe_.is_durable(id) && !waiting.kind.needs_log &&
                                  wire::Cursor::decode(detail::cursor_in(options));
  const bool reads_log = !has_become_durable && LogReader::is_needed(logs_, id, waiting.kind);
  if (reads_log ? waiting.join->claimed() : !waiting.join->claim()) return;  // cancelled
  if (reads_log) {
    options.flow = FlowPolicy::drop;
    options.queue_bytes_max = std::min(options.queue_bytes_max, LogReader::queue_bytes_max);
  }
  Follower& follower = group.subscriptions.emplace_back(make_follower(group.name, options));
  std::shared_ptr<State> subscription = follower.handle();
  if (is_early) head_starts_.mark(*subscription);
  subscription->set_access_version(scribe_.access_version(id));
  const wire::Position position = scribe_.position(id);
  follower.takes_route = waiting.takes_route;
  follower.live_policy = waiting.options.flow.value_or(limits_.flow.policy);
  if (group.route) group.route->followers_changed();
  if (!group.route && outlasts_group(follower)) add_standby_route(id);
  if (!follower.takes_route)
    subscription->set_position(position ? StreamPosition{position.epoch, position.sequence}
                                        : detail::best_effort_position);
  if (scribe_.history(id)) subscription->set_mode(GroupMode::ordered);
  const std::weak_ptr weak = subscription;
  const auto remove = host_.posting([this, id, weak] { ended(id, weak.lock()); });
  subscription->on_end(remove);
  subscription->on_drained(host_.posting([this, id, weak] { drained(id, weak.lock()); }));
  subscription->on_room(host_.posting([this, id] {
    scribe_.resume_anycasts(id);
    scribe_.flush();
  }));
  ++subscriptions_;
  follower.owed_since = host_.now();
  scribe_.resume_anycasts(id);
  const bool has_new_mode = has_become_durable || (can_resume && scribe_.history(id));
  if (!reads_log && (scribe_.recovers(id) || has_new_mode) &&
      cursors_.begin(id, follower, can_resume)) {
    subscription->set_position(*options.resume_after);
    subscription->resumed_alone = host_.has_always_been_alone();
    follower.resuming->precedes_log = has_become_durable;
    follower.resuming->was_passed_by =
        interest_.resume_member(id, group.name) ||
        interest_.was_bypassed_despite(group.name, follower.resuming->absence->subscribed_at);
  } else if (reads_log) {
    follower.reader = std::make_shared<LogReader>(logs_, interest_.index().created_names(),
                                                  group.name, options, subscription, remove);
    follower.reader->start(waiting.join);
    follower.live_until = MonoTime::min();
  } else if (options.resume_after) {
    resume(id, group, follower, *options.resume_after, options.last);
  } else if (options.last) {
    last_.begin(id, follower);
  }
  if (waiting.options.presence) begin_presence(id, *subscription);
  flow_.review(id);
  if (!reads_log) waiting.join->finish({}, Subscription(std::move(subscription)));
}

void Memberships::resume(const Id& id, Group& group, Follower& follower,
                         const StreamPosition& after, bool wants_last) {
  follower.subscription().resumed_alone = host_.has_always_been_alone();
  if (const wire::Position position{after.epoch, after.sequence}) {
    follower.subscription().set_position(after);
    const scribe::OrderHistory* history = scribe_.history(id);
    if (follower.resume(position, history, decoder_.translation(group.name)))
      scribe_.replay(id, position);
    if (history && position.epoch == history->end().epoch && position > history->end())
      verify_position(id, group, follower, position);
    last_.renew(id, follower);
    return;
  }
  // Without a cursor, nobody can tell what the subscriber has had. One that leaves before it has
  // read the report must get it again.
  const StreamPosition reached = follower.subscription().position();
  follower.subscription().set_position(after);
  follower.subscription().push(Lost{0, true, LossCause::not_subscribed}, reached,
                               follower.own(cursors_.mark_now(true)));
  if (wants_last) last_.begin(id, follower);
}

// The subscriber is ahead of this node. Either it comes from a peer that had got further, or the
// group has never issued its position. Only the root can tell.
void Memberships::verify_position(const Id& id, const Group& group, const Follower& follower,
                                  const wire::Position& after) {
  const auto judge = [this, id, after, start = scribe_.history(id)->end(),
                      weak = std::weak_ptr(follower.handle())](boost::system::error_code,
                                                               const wire::GroupState& root) {
    const auto [current, found] = find_follower(groups_, id, weak.lock());
    const scribe::OrderHistory* history = scribe_.history(id);
    if (!found || !history) return;
    // If the root's answer is of another epoch or has failed, this node's history decides.
    if (after <= (root.closed.epoch == after.epoch ? root.closed : history->end())) return;
    found->restart(after, start, history, decoder_.translation(current->name));
    last_.renew(id, *found);
  };
  scribe_.look(group.name, judge);
}

void Memberships::replayed(const scribe::OrderItem& item) {
  const Id& id = scribe::group_of(item);
  const auto position = groups_.find(id);
  if (position == groups_.end()) return;
  for (Follower& follower : position->second.subscriptions) {
    follower.replayed(item, scribe_.history(id), decoder_.translation(position->second.name));
    last_.renew(id, follower);
  }
  flow_.review(id);
}

// What others were told is the first that this one is; else it comes by itself.
void Memberships::begin_presence(const Id& id, State& subscription) {
  scribe_.watch(id, true);
  if (const auto now = scribe_.presence(id)) {
    subscription.push(Presence{now->members, now->complete, {}, {}, 0, 0});
  }
}

void Memberships::presence(const Id& id, const Presence& presence) {
  auto position = groups_.find(id);
  if (position == groups_.end()) return;
  position->second.set_access_version(scribe_.access_version(id));
  for (const Follower& follower : position->second.subscriptions)
    if (follower.subscription().wants_presence()) follower.subscription().push(presence);
}

void Memberships::ended(const Id& id, const std::shared_ptr<State>& subscription) {
  const auto [group, found] = find_follower(groups_, id, subscription);
  if (!found) return;
  cursors_.note_end(*found);
  group->subscriptions.erase(group->subscriptions.begin() + (found - group->subscriptions.data()));
  --subscriptions_;
  if (group->route) group->route->followers_changed();
  const bool watched = std::ranges::any_of(group->subscriptions, [](const Follower& follower) {
    return follower.subscription().wants_presence();
  });
  if (!watched) scribe_.watch(id, false);
  leave_if_unused(id);
}

void Memberships::drained(const Id& id, const std::shared_ptr<State>& subscription) {
  const auto [group, found] = find_follower(groups_, id, subscription);
  if (!found) return;
  if (found->reader)
    found->reader->on_drained();
  else
    found->catch_up(scribe_.history(id), decoder_.translation(group->name));
  last_.renew(id, *found);
  if (group->route) group->route->room_changed();
  room_changed(id);
}

void Memberships::room_changed(const Id& id) {
  cursors_.review(id);
  flow_.review(id);
  scribe_.flush();
}

void Memberships::leave_if_unused(const Id& id) {
  auto position = groups_.find(id);
  Group& group = position->second;
  review_route(id, group);
  if (!group.joined || !group.subscriptions.empty() || !group.observers.empty() ||
      !group.waiting.empty())
    return;
  interest_.remove_member(id);
  cursors_.forget(id);
  groups_.erase(position);
  scribe_.leave(id);
}

void Memberships::detached(const Id& id, boost::system::error_code reason) {
  auto position = groups_.find(id);
  if (position == groups_.end()) return;
  if (error_cause(reason) == ErrorCause::deleted) pass_on_orphans(position->second);
  end_group(position->second, reason);
  cursors_.forget(id);
  groups_.erase(position);
  interest_.remove_member(id);
}

void Memberships::pass_on_orphans(Group& group) {
  std::vector<Follower> orphans;
  subscriptions_ -= std::erase_if(group.subscriptions, [&](Follower& follower) {
    if (!outlasts_group(follower) || (follower.reader && follower.reader->is_joining()))
      return false;
    if (follower.reader) follower.reader->report_unread();
    follower.leave_group();
    orphans.emplace_back(follower.handle(), follower.live_policy);
    return true;
  });
  for (Follower& orphan : orphans) adopt_(group.name, std::move(orphan));
}

void Memberships::interrupt() {
  std::vector<std::pair<Id, std::shared_ptr<State>>> returning;
  for (auto& [id, group] : groups_) {
    for (Follower& follower : group.subscriptions) {
      if (!follower.subscription().returns) continue;
      if (follower.reader) follower.reader->stop(errc::shutting_down);
      follower.detach(errc::shutting_down);
      returning.emplace_back(id, follower.handle());
    }
  }
  for (const auto& [id, subscription] : returning) ended(id, subscription);
}

void Memberships::end(boost::system::error_code reason) {
  replay_gate_.end(reason);
  for (auto& [id, group] : groups_) end_group(group, reason);
  groups_.clear();
}

void Memberships::end_group(Group& group, boost::system::error_code reason) {
  head_starts_.end(group.head_start);
  if (group.route) std::exchange(group.route, nullptr)->withdraw();
  waiting_ -= group.waiting.size();
  for (const Waiting& waiting : group.waiting) waiting.fail(reason);
  for (GroupObserver* observer : group.observers) observer->joined(reason);
  for (Follower& follower : group.subscriptions) {
    if (follower.reader) follower.reader->stop(reason);
    follower.detach(reason);
  }
  subscriptions_ -= group.subscriptions.size();
}

durable::BridgeProgress Memberships::bridge_progress(const Id& id) const {
  durable::BridgeProgress slowest;
  const auto position = groups_.find(id);
  if (position == groups_.end()) return slowest;
  for (const Follower& follower : position->second.subscriptions) {
    if (follower.reader && follower.subscription().feeds_bridge)
      slowest.add(follower.reader->progress());
  }
  return slowest;
}

std::uint64_t Memberships::routed_messages(const Id& group) const {
  const auto found = groups_.find(group);
  return found == groups_.end() || !found->second.route ? 0 : found->second.route->unnumbered();
}

void Memberships::for_each_follower(const SubscriberWatch::Visit& visit) {
  for (auto& [id, group] : groups_)
    for (Follower& follower : group.subscriptions) visit(follower);
}

std::size_t Memberships::subscriptions_of(const Id& group) const {
  auto position = groups_.find(group);
  if (position == groups_.end()) return 0;
  std::size_t count = position->second.subscriptions.size();
  for (GroupObserver* observer : position->second.observers) count += observer->followers().size();
  return count;
}

}  // namespace canopy::node
