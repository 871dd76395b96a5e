// Checks and ages the messages that reach a Scribe node, and passes them to its parts.
//
// A message says how long its sender still waits. To *age* it is to subtract the time that it has
// spent held at a node, or in a socket while this process was stalled.
#include "overlay/scribe/common/routed.hpp"
#include "overlay/scribe/scribe_parts.hpp"

namespace canopy::scribe {

using pastry::ForwardAction;

// --- Routed messages ---

bool Scribe::Parts::well_formed(const wire::Routed& message) {
  const bool fits =
      consistent(message, core.env.peers(), core.pastry.config().id_bits, core.config.body_max);
  if (!fits) ++core.counters.malformed;
  return fits;
}

// Ages one timeout. Returns false if it has run out.
bool Scribe::Parts::age(std::uint32_t& within_ms, PeerRef origin, std::uint32_t waited_ms) {
  if (within_ms == 0) return true;  // The message has no timeout.
  const MonoTime came = core.now() - std::chrono::milliseconds(waited_ms);
  const std::uint32_t left = origin == core.self ? within_ms : core.left_of(within_ms, came);
  within_ms = left - std::min(left, waited_ms);
  return within_ms != 0;
}

// Returns false if the message is too late, and must be dropped.
bool Scribe::Parts::age(wire::RoutedBody& body, std::uint32_t waited_ms) {
  if (auto* publish = get_if<wire::Publish>(&body)) {
    // A publisher waits for the answers to its announcement, and a late one does no harm.
    if (publish->reply_within_ms != 0 && is_internal(publish->name)) return true;
    // A late publish is still delivered, although its publisher no longer waits for the result.
    age(publish->reply_within_ms, publish->origin, waited_ms);
    const bool in_time = age(publish->within_ms, publish->origin, waited_ms);
    if (!in_time) publish->within_ms = 1;  // 0 would mean that it has no timeout.
    return true;
  }
  if (auto* anycast = get_if<wire::Anycast>(&body)) {
    const bool in_time = age(anycast->within_ms, anycast->origin, waited_ms);
    if (!in_time) ++core.counters.anycasts_late;
    return in_time;
  }
  bool in_time = true;
  if (auto* create = get_if<wire::GroupCreate>(&body)) {
    in_time = age(create->within_ms, create->origin, waited_ms);
  } else if (auto* change = get_if<wire::GroupChange>(&body)) {
    in_time = age(change->within_ms, change->origin, waited_ms);
  }
  if (!in_time) ++core.counters.changes_late;
  return in_time;
}

// Returns whether the publish must be dropped, and counts it if so. It may be from before a stall
// of this process, and another root may have served it since. A publisher that still waits sends it
// again. If the publish has not waited at a node, it is dropped only after a long stall, and not by
// a root that serves the group, because that root finds out whether it was replaced.
bool Scribe::Parts::outlived(const wire::Publish& publish, std::uint32_t waited_ms) {
  const MonoTime came = core.now() - std::chrono::milliseconds(waited_ms);
  if (publish.origin == core.self || !core.clock.is_stale(came)) return false;
  const Group* group = table.find(publish.group);
  const bool serves = group && group->serves_as_root();
  const bool long_ago = !serves && core.clock.stale_by() >= core.config.request_timeout;
  if (waited_ms == 0 && !long_ago) return false;
  ++core.counters.publishes_shed;
  return true;
}

// Returns the message's body, which is an aged copy if this process has stalled or the message has
// waited. Returns null if the message must be dropped.
std::shared_ptr<const wire::RoutedBody> Scribe::Parts::aged(const wire::Routed& message) {
  core.look_at_clock();
  if (message.waited_ms == 0 && !core.clock.is_stale(core.now())) return message.body;
  const auto* publish = get_if<wire::Publish>(message.body.get());
  if (publish && outlived(*publish, message.waited_ms)) return nullptr;
  auto older = std::make_shared<wire::RoutedBody>(*message.body);
  const bool in_time = age(*older, message.waited_ms);
  return in_time ? older : nullptr;
}

// This is the forward() upcall of the Scribe paper. It stops a message that this node can serve.
ForwardAction Scribe::Parts::forward(PeerRef from, wire::Routed& message, PeerRef&) {
  if (holds_alternative<wire::OpaqueBody>(*message.body)) return ForwardAction::proceed;
  if (!well_formed(message)) return ForwardAction::stop;
  if (holds_alternative<wire::GroupJoin>(*message.body)) {
    return forward_join(from, message);
  }
  message.body = aged(message);
  if (!message.body) return ForwardAction::stop;
  message.waited_ms = 0;
  if (core.departing) return ForwardAction::proceed;  // Another peer will serve it.
  const auto* anycast = get_if<wire::Anycast>(message.body.get());
  const Group* group = table.find(message.key);
  if (!group) return ForwardAction::proceed;
  if (group->standing() == Standing::root) {
    // There may be closer peers, but none of them has taken the group over yet.
    answer(*message.body, true);
    return ForwardAction::stop;
  }
  if (anycast && group->in_tree()) {
    visits.visit(*anycast);
    return ForwardAction::stop;
  }
  return ForwardAction::proceed;
}

ForwardAction Scribe::Parts::forward_join(PeerRef from, wire::Routed& message) {
  const auto& join = get<wire::GroupJoin>(*message.body);
  if (join.child == core.self) {
    // This node's own JOIN has no sender when it leaves. If a detour leads it back here, it is
    // dropped, and the join timer repeats it. A straight JOIN passes every node outside the tree.
    return from && !join.straight ? ForwardAction::stop : ForwardAction::proceed;
  }
  ++core.counters.joins_received;
  // A node that is joining the ring or departing takes no children.
  if (core.departing || !core.pastry.active()) return ForwardAction::proceed;
  const Group* group = table.find(join.group);
  if (join.straight && (!group || !group->in_tree())) return ForwardAction::proceed;
  const Tree::Outcome outcome = tree.on_join(join, true);
  if (outcome != Tree::Outcome::handled) return ForwardAction::proceed;
  last.on_join(join, roots.record(join.group));
  return ForwardAction::stop;
}

// This is the deliver() upcall of the Scribe paper: this node is the closest to the group's id.
void Scribe::Parts::deliver(const wire::RoutedBody& body) {
  if (const auto* join = get_if<wire::GroupJoin>(&body)) {
    deliver_join(*join);
  } else if (const auto* data = get_if<wire::RecoveryData>(&body); data && !data->origin) {
    recoveries->on({}, *data);
  } else {
    const bool serves = roots.serve_or_hold(*group_of(body), body);
    if (serves) answer(body, true);
  }
}

void Scribe::Parts::deliver_join(const wire::GroupJoin& join) {
  if (join.child == core.self) {
    const Group* group = table.find(join.group);
    if (group && group->standing() == Standing::joining) roots.become_root_of(join.group);
    return;
  }
  ++core.counters.joins_received;
  roots.prepare_for_join(join.group);
  tree.on_join(join, false);
  last.on_join(join, roots.record(join.group));
}

// Handles a message as the group's root. If the group is `known`, this node serves it. Otherwise a
// search has found that nobody does.
void Scribe::Parts::answer(const wire::RoutedBody& body, bool known) {
  if (const auto* publish = get_if<wire::Publish>(&body)) {
    if (!known) {
      dissemination.refuse_unknown(*publish);
      return;
    }
    if (roots.hold_for_rival(publish->group, body)) return;
    dissemination.serve(*publish, Dissemination::Way::routed);
  } else if (const auto* anycast = get_if<wire::Anycast>(&body)) {
    if (!known) {
      visits.refuse_unknown(*anycast);
      return;
    }
    if (roots.hold_for_rival(anycast->group, body)) return;
    visits.visit(*anycast);
  } else if (const auto* call = get_if<wire::DirectCall>(&body)) {
    make_paths().serve(*call, known);
  } else if (const auto* data = get_if<wire::RecoveryData>(&body)) {
    recoveries->on({}, *data);
  } else if (const auto* create = get_if<wire::GroupCreate>(&body)) {
    if (postpone_for_paths(body)) return;
    requests.on_create(*create);
  } else if (const auto* request = get_if<wire::TreeRequest>(&body)) {
    requests.on_tree_request(*request);
  } else if (const auto* change = get_if<wire::GroupChange>(&body)) {
    const bool alters =
        change->kind != wire::ChangeKind::look && change->kind != wire::ChangeKind::offer;
    // A change that is going to be refused need not wait for paths to end.
    if (alters && !changes.refusal(*change)) {
      if (postpone_for_paths(body)) return;
    }
    administration.on_change(*change);
  }
}

// Handles a message that has waited for a search. If the group cannot be served yet, some messages
// get no answer, and their senders repeat them.
void Scribe::Parts::answer_held(const wire::RoutedBody& body, Roots::Service service) {
  using enum Roots::Service;
  if (service == served || service == unknown) {
    answer(body, service == served);
    return;
  }
  if (const auto* publish = get_if<wire::Publish>(&body)) {
    dissemination.refuse_for_now(*publish);
  } else if (const auto* change = get_if<wire::GroupChange>(&body)) {
    const bool has_definition = service == needs_majority && roots.record(change->group) != nullptr;
    if (change->kind == wire::ChangeKind::look && !has_definition) {
      administration.answer_out_of_reach(*change);
    } else if (change->kind == wire::ChangeKind::look || change->kind == wire::ChangeKind::offer) {
      administration.on_change(*change);
    }
  } else if (holds_alternative<wire::GroupCreate>(body)) {
    if (service == needs_creation) answer(body, false);
  } else if (holds_alternative<wire::DirectCall>(body) ||
             holds_alternative<wire::RecoveryData>(body)) {
    answer(body, false);
  }
}

// A creation, a deletion or a new access list must not be bypassed by a direct path.
// Returns whether the change has to wait, so that the caller must not carry it out.
bool Scribe::Parts::postpone_for_paths(const wire::RoutedBody& body) {
  const Id id = *group_of(body);
  Group* group = table.find(id);
  if (!group || !group->serves_as_root()) return false;
  const RootRecord& record = *roots.record(id);
  const bool may_have_paths = !group->paths().empty() || core.now() < record.claims_until;
  const bool changes_nothing = record.state.created && holds_alternative<wire::GroupCreate>(body);
  if (!may_have_paths || changes_nothing) return false;
  // During a handover, the change is dropped, and the asker repeats it.
  if (group->standing() == Standing::root) make_paths().registry().postpone(*group, id, body);
  return true;
}

// --- Direct messages ---

void Scribe::Parts::on(PeerRef from, wire::Publish& message) {
  if (!is_internal(message.name)) message.reply_within_ms = core.left_of(message.reply_within_ms);
  if (!dissemination.acceptable(message.body)) {
    ++core.counters.limits_met;
    return;
  }
  if (outlived(message, 0)) return;
  if (message.omitted != 0) {
    // This node is the log gateway, which has the body (state/kept_bodies.hpp).
    dissemination.pass_to_root(from, std::move(message));
  } else {
    dissemination.on_direct_publish(from, message);
  }
}

void Scribe::Parts::on(PeerRef from, wire::Multicast& message) {
  table.neighbors.count_received(from, message);
  message.asking.within_ms = core.left_of(message.asking.within_ms);
  if (from && message.tracking.within_ms != 0) {
    message.tracking.within_ms =
        time_below(core.config, message.tracking.within_ms, core.round_trip_to(from),
                   core.pastry.round_trips().for_answer(from));
  }
  if (!dissemination.acceptable(message.body)) {
    ++core.counters.limits_met;
  } else {
    dissemination.on_multicast(from, message);
  }
}

}  // namespace canopy::scribe
