#include "overlay/scribe/root/requests.hpp"

#include <algorithm>
#include <utility>

#include <canopy/error.hpp>

#include "base/error_cause.hpp"
#include "overlay/pastry/proximity.hpp"
#include "overlay/scribe/common/group_name.hpp"
#include "overlay/scribe/common/time_left.hpp"
#include "overlay/scribe/flow/loss_reports.hpp"
#include "overlay/scribe/state/loss_meter.hpp"
#include "overlay/scribe/state/membership.hpp"
#include "overlay/scribe/tree/tree.hpp"

namespace canopy::scribe {

namespace {

constexpr std::size_t pending_max = 4096;
constexpr std::size_t reply_children_max = 1024;  // as the codec carries them

}  // namespace

// --- Asking ---

void Requests::create(const wire::GroupName& name, wire::GroupMode mode, wire::AccessRef access,
                      const TokenKey& key, CreateCompletion done, bool ignore_subscribers,
                      const LogDefinition& log) {
  errc error = refusal();
  if (!valid_name(name)) error = errc::bad_name;
  if (access && grants_of(*access) > wire::grants_max) error = errc::limit;
  if (error != errc{}) {
    core_.upcalls.call([done = std::move(done), error] { done(error, {}); });
    return;
  }
  wire::GroupCreate message;
  message.state.group = group_id(name, core_.pastry.config().id_bits);
  message.state.name = name;
  message.state.mode = mode;
  message.state.ignore_subscribers = ignore_subscribers;
  message.state.first_store = log.first_store;
  message.state.first_gateway = log.first_gateway;
  message.state.log_created_ms = log.created_ms;
  message.state.subjects = log.subjects;
  message.state.created_by = log.created_by;
  message.state.access = std::move(access);
  message.proof = core_.access.prove(message.state.group, wire::Right::create, key);
  message.origin = core_.self;
  message.nonce = pending_.new_nonce();
  ask(message.nonce, Creation{message, std::move(done)});
}

// What lets this node look: without a token, what it became a member by.
wire::ProofRef Requests::pass(const Id& group, const TokenKey& key) {
  wire::ProofRef proof = core_.access.prove(group, wire::Right::join, key);
  const Group* known = table_.find(group);
  return proof || !known ? proof : known->proof();
}

void Requests::tree(const Id& group, PeerRef peer, const TokenKey& key, TreeCompletion done) {
  look({0, group, core_.self, false, pass(group, key)}, peer, std::move(done));
}

void Requests::members(const wire::GroupName& name, const TokenKey& key,
                       MemberCountCompletion done) {
  if (!valid_name(name)) {
    return core_.upcalls.call([done = std::move(done)] { done(errc::bad_name, {}); });
  }
  const Id id = group_id(name, core_.pastry.config().id_bits);
  look({0, id, core_.self, true, pass(id, key)}, {},
       [done = std::move(done)](boost::system::error_code error, const wire::TreeReply& reply) {
         done(error, {reply.below.members, reply.below.complete});
       });
}

void Requests::look(const wire::TreeRequest& request, PeerRef peer, TreeCompletion done) {
  if (const errc error = refusal(); error != errc{}) {
    core_.upcalls.call([done = std::move(done), error] { done(error, {}); });
    return;
  }
  wire::TreeRequest message = request;
  message.nonce = pending_.new_nonce();
  ask(message.nonce, Look{message, peer, std::move(done)});
}

errc Requests::refusal() const {
  if (core_.departing) return errc::shutting_down;
  if (!core_.pastry.active()) return errc::not_active;
  return pending_.all().size() < pending_max ? errc{} : errc::queue_full;
}

void Requests::ask(std::uint32_t nonce, std::variant<Creation, Look> what) {
  const bool creates = std::holds_alternative<Creation>(what);
  const Duration within = creates ? core_.config.change_timeout : core_.config.request_timeout;
  send(pending_.add(core_, nonce, {std::move(what), core_.now() + core_.operation_time(within)}));
}

void Requests::send(Pending& pending) {
  if (auto* creation = std::get_if<Creation>(&pending.what)) {
    creation->message.within_ms = time_left(pending.deadline, core_.now());
  }
  const auto what = pending.what;  // the answer may come within the call
  if (const auto* creation = std::get_if<Creation>(&what)) {
    core_.pastry.route(creation->message.state.group, creation->message);
    return;
  }
  const Look& look = std::get<Look>(what);
  if (!look.peer) {
    core_.pastry.route(look.message.group, look.message);
  } else if (look.peer == core_.self) {
    on_tree_reply(place_in(look.message));
  } else {
    core_.send(look.peer, look.message);
  }
}

void Requests::tick() {
  pending_.tick(
      core_, [this](Pending& pending) { send(pending); },
      [this](std::uint32_t nonce) { end(nonce, errc::timed_out); });
}

void Requests::end(std::uint32_t nonce, boost::system::error_code error,
                   const CreateOutcome& created) {
  Pending ended = pending_.take(nonce);
  if (auto* creation = std::get_if<Creation>(&ended.what)) {
    core_.upcalls.call(
        [done = std::move(creation->done), error, created] { done(error, created); });
  } else {
    auto& look = std::get<Look>(ended.what);
    core_.upcalls.call([done = std::move(look.done), error] { done(error, {}); });
  }
}

// --- Answering ---

void Requests::on_create(const wire::GroupCreate& create) {
  if (roots_.is_outdated(create.state.group)) return;
  if (roots_.hold_in_doubt(create.state.group, create)) return;
  if (!answers_) answers_ = std::make_unique<Answers<wire::GroupCreateReply>>();
  if (const auto* known = answers_->find(create.origin, create.nonce)) {
    if (known->reply) answer_create(create.origin, *known->reply);
    return;
  }
  answers_->begin(create.origin, create.nonce);
  const RootAdministration::Created created = changes_.create(create);
  wire::GroupCreateReply reply{create.nonce, static_cast<std::uint16_t>(created.error.value()),
                               created.existed, static_cast<std::uint8_t>(created.mode)};
  // A group that exists may come from an earlier attempt, whose copies are not complete.
  if (created.error) return answer_create(create.origin, reply);
  keeping_.when_kept(
      create.state.group, create.origin, create.within_ms,
      [this, origin = create.origin, reply](boost::system::error_code unkept) mutable {
        reply.error = static_cast<std::uint16_t>(unkept.value());
        answer_create(origin, reply);
      });
}

void Requests::answer_create(PeerRef origin, const wire::GroupCreateReply& reply) {
  answers_->end(origin, reply.nonce, reply);
  if (origin == core_.self) {
    on_create_reply(reply);
  } else {
    core_.send(origin, reply);
  }
}

void Requests::on_tree_request(const wire::TreeRequest& request) {
  const wire::TreeReply reply = place_in(request);
  if (request.origin == core_.self) {
    on_tree_reply(reply);
  } else {
    core_.send(request.origin, reply);
  }
}

// Who is in a group is told to whoever may join, or has another right that not everybody
// has: by its id, or by a token with which it would join.
bool Requests::may_look(const Group& group, const wire::TreeRequest& request) {
  const wire::AccessRef list = group.list();
  const auto has = [&](const wire::Grant& grant) {
    return core_.access.allows(grant, wire::Right::join, request.group, request.origin,
                               request.proof);
  };
  return !list || has(list->join) || (!list->publish.everybody && has(list->publish)) ||
         (!list->manage.everybody && has(list->manage));
}

wire::TreeReply Requests::place_in(const wire::TreeRequest& request) {
  wire::TreeReply reply{.nonce = request.nonce, .group = request.group};
  if (const Group* group = table_.find(request.group)) {
    if (!may_look(*group, request)) {
      reply.error = static_cast<std::uint16_t>(errc::denied);
      return reply;
    }
    reply.in_tree = group->in_tree();
    reply.root = group->serves_as_root();
    reply.member = group->is_member();
    reply.durable = group->orders.durable;
    reply.position = group->position();
    reply.below = to_wire(tally_of(*group, core_.now()));
    if (request.brief) return reply;
    reply.slow_consumers = flow_.slow_consumers(request.group);
    table_.plans->describe(reply);
    for (const wire::PathRef& path : group->paths())
      if (reply.root) reply.direct_publishers.push_back(path.publisher);
    reply.messages =
        reply.position ? reply.position.sequence : count_of(LossReports::state(*group).latest);
    if (!reply.position) reply.messages += core_.events.routed_messages(request.group);
    if (!reply.position && group->direct) reply.messages += group->direct->messages;
    reply.root_path = group->root_path();
    reply.children = group->children.peers();
    reply.more_children = reply.children.size() > reply_children_max;
    reply.children.resize(std::min(reply.children.size(), reply_children_max));
    if (group->parent()) {
      const auto round_trip = core_.round_trip_to(group->parent());
      reply.round_trip_us = round_trip ? pastry::distance_of(*round_trip) : 0;
    }
  }
  return reply;
}

// --- Answers ---

void Requests::on_create_reply(const wire::GroupCreateReply& reply) {
  Pending* found = pending_.find(reply.nonce);
  if (!found || !std::holds_alternative<Creation>(found->what)) return;
  boost::system::error_code error;
  if (reply.error != 0) error = static_cast<errc>(reply.error);
  if (error == errc::mode_conflict && !reply.existed)
    error = explained(errc::mode_conflict, ErrorCause::only_subscribers);
  const auto& creation = std::get<Creation>(found->what);
  const wire::AccessRef& asked = creation.message.state.access;
  if (error == errc::limit && (!asked || grants_of(*asked) <= wire::grants_max))
    error = no_room_for_group();
  CreateOutcome created{reply.existed, creation.message.state.mode};
  if (reply.mode != 0 && reply.mode <= static_cast<std::uint8_t>(wire::GroupMode::durable)) {
    created.mode = static_cast<wire::GroupMode>(reply.mode);
  }
  end(reply.nonce, error, created);
}

void Requests::on_tree_reply(const wire::TreeReply& reply) {
  Pending* found = pending_.find(reply.nonce);
  if (!found) return;
  auto* look = std::get_if<Look>(&found->what);
  if (!look || look->message.group != reply.group) return;
  boost::system::error_code error;
  if (reply.error != 0) {
    error = static_cast<errc>(reply.error);
  } else if (!look->peer && !reply.in_tree) {
    error = errc::no_such_group;
  }
  core_.upcalls.call([done = std::move(look->done), error, reply] { done(error, reply); });
  pending_.take(reply.nonce);
}

void Requests::peer_failed(PeerRef peer) {
  std::vector<std::uint32_t> vain;
  for (const auto& [nonce, pending] : pending_.all()) {
    const auto* look = std::get_if<Look>(&pending.what);
    if (look && look->peer == peer) vain.push_back(nonce);
  }
  for (const std::uint32_t nonce : vain) end(nonce, errc::unreachable);
}

void Requests::shut_down() {
  while (!pending_.all().empty()) end(pending_.all().begin()->first, errc::shutting_down);
}

}  // namespace canopy::scribe
