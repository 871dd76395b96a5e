#include "overlay/peer/messaging.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include <canopy/error.hpp>

#include "base/error_cause.hpp"
#include "base/text/daemon_groups.hpp"
#include "overlay/peer/catalogs/catalog_publish.hpp"
#include "overlay/peer/common/shared_content.hpp"
#include "overlay/peer/common/values.hpp"
#include "overlay/peer/request_run.hpp"
#include "overlay/peer/subscriptions/open_request.hpp"
#include "overlay/scribe/common/housekeeping.hpp"
#include "overlay/wire/content.hpp"
#include "overlay/wire/durable_messages.hpp"

namespace canopy::node {

using namespace std::chrono_literals;

namespace {

wire::AckMode to_wire(Ack ack) {
  switch (ack) {
    case Ack::none: return wire::AckMode::none;
    case Ack::root: break;
    case Ack::members: return wire::AckMode::members;
  }
  return wire::AckMode::root;
}

// Longer than anybody waits, and can be added to any time. 0 stays 0.
Duration bounded(std::chrono::milliseconds time) {
  return std::clamp<std::chrono::milliseconds>(time, 0ms, 24h);
}

// The daemons recover from the failures of their own publishes.
bool is_application_group(const wire::GroupName& name) {
  return !scribe::is_housekeeping(name) && name.name != placement_group_name;
}

wire::LabelsRef with_condition(const wire::LabelsRef& labels, std::uint64_t last_position_of_name) {
  durable::Condition condition;
  condition.set_last_position_of_name(last_position_of_name);
  const auto all = std::make_shared<wire::LogLabels>(labels ? *labels : wire::LogLabels());
  all->condition = condition.SerializeAsString();
  return all;
}

}  // namespace

void Messaging::join(const GroupName& group, JoinOptions options,
                     std::shared_ptr<Promise<Subscription>> done) {
  const wire::GroupName name = node_.full_name(group);
  // classify_join() checks the length of a direct subscription's name.
  const wire::GroupName checked{options.direct ? "-" : name.name, name.creator};
  if (node_.refuse(done, &checked)) return;
  const auto kind = peer::classify_join(name, options);
  if (!kind) return done->fail(kind.error());

  // Patterns take no anycasts. The room of a direct subscription is measured as for anycasts.
  if (options.pattern) options.accept_anycast = false;
  if (options.until) options.accept_anycast = false;  // they have no position
  if (const auto* direct = std::get_if<peer::DirectJoin>(&*kind)) {
    options.accept_anycast = true;
    if (options.pattern || !node_.refuse_closed(done, name))
      queue_members_.join(direct->filter, options, std::move(done));
  } else if (std::holds_alternative<peer::PatternJoin>(*kind)) {
    patterns_.join(name, std::move(options), std::move(done));
  } else if (!node_.refuse_closed(done, name)) {
    memberships_.join(name, get<peer::GroupJoin>(*kind), options, std::move(done));
  }
  node_.after_input();
}

void Messaging::publish(const GroupName& group, wire::Batch batch, std::uint32_t offset,
                        const PublishOptions& options, const BatchObserverRef& done, bool named,
                        wire::LabelsRef labels) {
  const wire::GroupName name = node_.full_name(group);
  if (const errc error = node_.refusal(named ? nullptr : &name); error != errc{}) {
    break_chain(options.chain);
    return done->report({offset, batch.count, error});
  }
  for (auto& [survey, meter] : memberships_.flow().traffic()) meter.count(name, batch);
  const BatchObserverRef storing = peer::store_before_reporting(memberships_.catalogs(), name,
                                                                batch, offset, options.token, done);
  const BatchObserverRef& observer = storing ? storing : done;
  if (!offline_.is_holding() || !is_application_group(name))
    return send(name, std::move(batch), offset, options, observer, std::move(labels));
  const Duration timeout = explicit_timeout(options).value_or(node_.scribe().config().retention);
  offline_.hold(batch.body.size(), timeout, [=, this](errc error) {
    if (error == errc{}) return send(name, batch, offset, options, observer, labels);
    break_chain(options.chain);
    const bool lacks_changes = error == errc::timed_out && !offline_.is_current();
    done->report({offset, batch.count,
                  explained(error, lacks_changes ? ErrorCause::out_of_reach : ErrorCause::none)});
  });
}

// The daemon sets Tuning::request_timeout even if it is the profile's.
std::optional<Duration> Messaging::explicit_timeout(const PublishOptions& options) const {
  if (options.ack == Ack::members && options.members_time > 0ms)
    return bounded(options.members_time);
  static const Duration lan_timeout = scribe::Config::lan().request_timeout;
  static const Duration wan_timeout = scribe::Config::wan().request_timeout;
  const Duration timeout = node_.scribe().config().request_timeout;
  if (timeout == (node_.options.profile == Profile::wan ? wan_timeout : lan_timeout)) return {};
  return timeout;
}

void Messaging::confirm_when_online(BatchOutcome outcome, Duration timeout,
                                    const BatchObserverRef& done) {
  offline_.hold(0, timeout, [done, outcome = std::move(outcome)](errc error) mutable {
    if (error != errc{}) outcome.error = error;
    done->report(std::move(outcome));
  });
}

void Messaging::send(const wire::GroupName& name, wire::Batch batch, std::uint32_t offset,
                     const PublishOptions& options, const BatchObserverRef& done,
                     wire::LabelsRef labels) {
  if (gate_.refuses(name.name, name.creator, batch) && options.only_queue_group.empty()) {
    break_chain(options.chain);
    return done->report({offset, batch.count, errc::shutting_down});
  }
  if (options.if_position && batch.count != 1)
    return done->report({offset, batch.count,
                         explained(errc::bad_name, ErrorCause::option_conflict,
                                   "`if_position` is for a single message")});
  if (options.if_position) labels = with_condition(labels, *options.if_position);
  const std::optional<Duration> timeout = explicit_timeout(options);
  auto outage = timeout ? scribe::OutagePolicy::wait : scribe::OutagePolicy::extend_timeout;
  if (!is_application_group(name)) outage = scribe::OutagePolicy::fail;
  // Scribe calls `on_wait` only while it still has `finish`.
  const auto on_wait = [observer = done.get()] { observer->report({}); };
  const bool required = options.require_storage || options.if_position;
  const Ack ack = required ? std::max(options.ack, Ack::root) : options.ack;
  const bool is_counted = outage != scribe::OutagePolicy::fail && gate_.enter(batch.count);
  auto finish = [this, done, offset, ack, outage, is_counted, chain = options.chain,
                 required](const scribe::PublishOutcome& outcome) {
    if (is_counted) gate_.leave(outcome.count);
    boost::system::error_code error = outcome.error;
    if (required && !error && !outcome.persisted) {
      error = explained(errc::no_storage, ErrorCause::not_stored);
      break_chain(chain);
    }
    if (error == errc::no_such_group) break_chain(chain);
    BatchOutcome part{offset + outcome.offset, outcome.count, error, result_of(outcome, ack)};
    if (outcome.root) part.root = infos_.get(node_.peers, outcome.root);
    if (error || outage == scribe::OutagePolicy::fail || !offline_.is_offline())
      return done->report(std::move(part));
    const bool waits = outage == scribe::OutagePolicy::extend_timeout;
    confirm_when_online(std::move(part), waits ? node_.scribe().config().retention : 0s, done);
  };
  interest_.publish(name, interest::hash_key(options.key), to_wire(ack), std::move(batch.body),
                    std::move(finish),
                    {.within = bounded(options.members_time),
                     .key = token_key(options.token),
                     .chain = options.chain,
                     .count = batch.count,
                     .on_wait = on_wait,
                     .origin = options.origin,
                     .only_queue = options.only_queue_group,
                     .labels = std::move(labels),
                     .sender = options.sender,
                     .expects_reply = options.expects_reply,
                     .unhurried = options.unhurried,
                     .outage = outage});
  node_.after_input();
}

void Messaging::when_not_created(const GroupName& group, std::function<void()> done) {
  if (interest_.index().uses_routes() && interest_.is_small_ring())
    interest_.early_start().when_not_created(node_.full_name(group), std::move(done));
}

void Messaging::when_own_messages_arrived(const std::set<GroupName>& groups, MonoTime deadline,
                                          const std::function<void()>& done) {
  constexpr Duration poll_interval = std::chrono::milliseconds(10);
  const auto is_awaited = [this](const GroupName& group) {
    return node_.scribe().awaits_own_messages(scribe::group_id(node_.full_name(group), Id::bits));
  };
  if (node_.host.now() >= deadline || std::ranges::none_of(groups, is_awaited)) return done();
  node_.host.after(poll_interval, [=, this] { when_own_messages_arrived(groups, deadline, done); });
}

void Messaging::break_chain(std::uint64_t chain) { node_.scribe().break_chain(chain); }

// The root knows of the subtrees that it has lost, unless the group was founded anew on this side
// of a partition. Any missing peer may therefore have subscribers.
bool Messaging::is_kept_for_missing_peers(const scribe::PublishOutcome& outcome) const {
  const bool is_kept = !outcome.error && (outcome.recoverable || outcome.epoch != 0);
  return is_kept && (outcome.members_missing || node_.scribe().is_peer_missing() ||
                     node_.host.ring_standing().missing != 0);
}

PublishResult Messaging::result_of(const scribe::PublishOutcome& outcome, Ack ack) const {
  PublishResult result;
  result.id = to_message_id(outcome.id);
  result.persisted = outcome.persisted;
  result.duplicate = outcome.duplicate;
  result.stored_in = outcome.stored_in;
  result.without_group = outcome.without_group;
  result.bypassed_root = outcome.bypassed_root;
  if (outcome.no_members && ack != Ack::none) {
    result.out_of_reach = is_kept_for_missing_peers(outcome);
    result.no_subscribers = !result.out_of_reach;
  }
  result.epoch = outcome.epoch;
  result.position = outcome.sequence;
  result.retry_after = std::chrono::duration_cast<std::chrono::milliseconds>(outcome.retry_after);
  if (ack != Ack::members || outcome.error) return result;
  result.members_reached = outcome.reach.members;
  result.complete = outcome.reach.complete;
  for (const PeerInfo& peer : node_.infos(outcome.reach.unreachable))
    result.unreachable.push_back({peer});
  result.unreachable_more = outcome.reach.more;
  return result;
}

void Messaging::anycast(const GroupName& group, wire::Batch batch, std::uint32_t offset,
                        const PublishOptions& options, bool wait_for_member,
                        const BatchObserverRef& done) {
  const wire::GroupName name = node_.full_name(group);
  if (const errc error = node_.refusal(&name); error != errc{})
    return done->report({offset, batch.count, error});
  if (node_.is_closed(name))
    return done->report({offset, batch.count, OperationContext::closed_name_error()});
  for (auto& [survey, meter] : memberships_.flow().traffic()) meter.count(name, batch);
  const auto finish = [this, done, offset](const scribe::AnycastOutcome& outcome) {
    PublishResult first;
    first.id = to_message_id(outcome.id);
    if (outcome.member) first.root = node_.info(outcome.member);
    done->report({offset + outcome.offset, outcome.count, outcome.error, std::move(first)});
  };
  node_.scribe().anycast(
      name, std::move(batch.body), finish,
      {bounded(options.members_time),
       wait_for_member ? scribe::Patience::until_deadline : scribe::Patience::none,
       token_key(options.token), batch.count, options.chain});
  node_.after_input();
}

void Messaging::request(const GroupName& group, const Payload& payload,
                        const RequestOptions& options, const std::shared_ptr<wire::MessageId>& id,
                        const std::shared_ptr<Promise<RequestResult>>& done) {
  const wire::GroupName name = node_.full_name(group);
  if (node_.refuse(done, &name) || node_.refuse_closed(done, name)) return;
  auto body = content_of(options.headers, payload, node_.options.payload_bytes_max);
  if (!body) return done->fail(body.error());
  for (auto& [survey, meter] : memberships_.flow().traffic()) meter.count(name, {*body, 1});
  scribe::RequestTerms terms;
  terms.to_all = options.to == Audience::all;
  terms.within = bounded(options.within);
  if (!options.wait_for_member) terms.patience = scribe::Patience::none;
  terms.replies = options.replies;
  terms.replies_max = options.replies_max;
  terms.bytes_max = options.replies_bytes_max;
  terms.key = token_key(options.token);
  const auto finish = [this](auto& operation, const scribe::RequestOutcome& outcome) {
    operation.complete(outcome.error, result_of(outcome));
  };
  RequestRun::Request request{name, *body, terms, id, done};
  std::make_shared<RequestRun>(node_, std::move(request), finish)->start();
  if (terms.to_all && id->sequence != 0 && is_application_group(name))
    interest_.copy_request(name, id->sequence, *body, terms.key);
  node_.after_input();
}

RequestResult Messaging::result_of(const scribe::RequestOutcome& outcome) const {
  RequestResult result;
  result.id = to_message_id(outcome.id);
  result.members = outcome.members;
  result.complete = outcome.complete;
  result.declined = outcome.declined;
  result.dropped = outcome.dropped;
  for (const scribe::GivenReply& given : outcome.replies) {
    auto content = wire::decode_content(given.body, node_.options.payload_bytes_max);
    if (!content) {
      ++result.dropped;
      continue;
    }
    result.replies.push_back({*infos_.get(node_.peers, given.from), given.status,
                              std::move(content->headers), payload_of(*content, given.body)});
  }
  return result;
}

void Messaging::cancel_request(const wire::MessageId& id) {
  if (id == wire::MessageId{}) return;
  node_.scribe().cancel_request(id);
  node_.after_input();
}

void Messaging::reply(const std::shared_ptr<detail::OpenRequest>& request, const Payload& payload,
                      const ReplyOptions& options, const std::shared_ptr<Promise<>>& done) {
  if (node_.refuse(done, nullptr) || !done->commit()) return;
  auto body = content_of(options.headers, payload, node_.options.payload_bytes_max);
  if (!body) return done->fail(body.error());
  if (!request || !request->claim()) return done->fail(errc::not_awaited);
  const auto settle = [this](detail::OpenRequest& open) {
    open.keep();
    memberships_.requests().settled(open.id());
  };
  auto finish = [request, done, settle](boost::system::error_code error) {
    if (error == errc::queue_full) {
      request->release();
    } else if (!request->settled()) {
      settle(*request);
    }
    done->complete(error);
  };
  // The subscription is free for its next request without waiting for the acknowledgement.
  if (node_.scribe().reply(request->id(), options.status, std::move(*body), std::move(finish)))
    settle(*request);
  node_.after_input();
}

}  // namespace canopy::node
