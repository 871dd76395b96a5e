// Checks and ages the messages that reach a Scribe node, and passes them to its parts.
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

// What a message says of the time that its origin has: false if that is over.
bool Scribe::Parts::age(std::uint32_t& within_ms, PeerRef origin, std::uint32_t waited_ms) {
  if (within_ms == 0) return true;  // it says nothing
  const MonoTime came = core.now() - std::chrono::milliseconds(waited_ms);
  const std::uint32_t left = origin == core.self ? within_ms : core.left_of(within_ms, came);
  within_ms = left - std::min(left, waited_ms);
  return within_ms != 0;
}

bool Scribe::Parts::age(wire::RoutedBody& body, std::uint32_t waited_ms) {
  if (auto* publish = get_if<wire::Publish>(&body)) {
    // A publisher waits for the answers to its announcement, and a late one does no harm.
    if (publish->reply_within_ms != 0 && is_internal(publish->name)) return true;
    // Late or not, it is published: only its publisher knows no more of it.
    age(publish->reply_within_ms, publish->origin, waited_ms);
    if (!age(publish->within_ms, publish->origin, waited_ms)) publish->within_ms = 1;
    return true;
  }
  if (auto* anycast = get_if<wire::Anycast>(&body)) {
    if (age(anycast->within_ms, anycast->origin, waited_ms)) return true;
    ++core.counters.anycasts_late;
    return false;
  }
  auto* create = get_if<wire::GroupCreate>(&body);
  auto* change = get_if<wire::GroupChange>(&body);
  const bool in_time = create   ? age(create->within_ms, create->origin, waited_ms)
                       : change ? age(change->within_ms, change->origin, waited_ms)
                                : true;
  if (!in_time) ++core.counters.changes_late;
  return in_time;
}

// Whether it may be from before this process was stopped, and another root have served it
// since. Whoever still waits for it sends it again. A root that serves knows better,
// unless it had to wait itself.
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

// The same where this process was stopped meanwhile or the message had to wait. Nothing
// if its sender waits no longer, and has been told that nothing was done.
std::shared_ptr<const wire::RoutedBody> Scribe::Parts::aged(const wire::Routed& message) {
  core.look_at_clock();
  if (message.waited_ms == 0 && !core.clock.is_stale(core.now())) return message.body;
  const auto* publish = get_if<wire::Publish>(message.body.get());
  if (publish && outlived(*publish, message.waited_ms)) return nullptr;
  auto older = std::make_shared<wire::RoutedBody>(*message.body);
  return age(*older, message.waited_ms) ? older : nullptr;
}

ForwardAction Scribe::Parts::forward(PeerRef from, wire::Routed& message, PeerRef&) {
  if (holds_alternative<wire::OpaqueBody>(*message.body)) return ForwardAction::proceed;
  if (!well_formed(message)) return ForwardAction::stop;
  if (holds_alternative<wire::GroupJoin>(*message.body)) {
    return forward_join(from, message);
  }
  message.body = aged(message);
  if (!message.body) return ForwardAction::stop;
  message.waited_ms = 0;
  if (core.departing) return ForwardAction::proceed;  // others serve it
  const auto* anycast = get_if<wire::Anycast>(message.body.get());
  const Group* group = table.find(message.key);
  if (!group) return ForwardAction::proceed;
  if (group->standing() == Standing::root) {
    // Closer peers there may be, but none that has taken the group over.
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
    // What has come back from a random first hop goes on by the usual way.
    return from && !join.straight ? ForwardAction::stop : ForwardAction::proceed;
  }
  ++core.counters.joins_received;
  // Whoever is on the way into the ring or out of it takes no children.
  if (core.departing || !core.pastry.active()) return ForwardAction::proceed;
  const Group* group = table.find(join.group);
  if (join.straight && (!group || !group->in_tree())) return ForwardAction::proceed;
  if (tree.on_join(join, true) != Tree::Outcome::handled) return ForwardAction::proceed;
  last.on_join(join, roots.record(join.group));
  return ForwardAction::stop;
}

void Scribe::Parts::deliver(const wire::RoutedBody& body) {
  if (const auto* join = get_if<wire::GroupJoin>(&body)) return deliver_join(*join);
  if (const auto* data = get_if<wire::RecoveryData>(&body); data && !data->origin)
    return recoveries->on({}, *data);
  if (roots.serve_or_hold(*group_of(body), body)) answer(body, true);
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

// As the group's root, which serves it (`known`) or has found that nobody does.
void Scribe::Parts::answer(const wire::RoutedBody& body, bool known) {
  if (const auto* publish = get_if<wire::Publish>(&body)) {
    if (!known) return dissemination.refuse_unknown(*publish);
    if (roots.hold_for_rival(publish->group, body)) return;
    dissemination.serve(*publish, Dissemination::Way::routed);
  } else if (const auto* anycast = get_if<wire::Anycast>(&body)) {
    if (known && roots.hold_for_rival(anycast->group, body)) return;
    known ? visits.visit(*anycast) : visits.refuse_unknown(*anycast);
  } else if (const auto* call = get_if<wire::LoanCall>(&body)) {
    make_loans().serve(*call, known);
  } else if (const auto* data = get_if<wire::RecoveryData>(&body)) {
    recoveries->on({}, *data);
  } else if (const auto* create = get_if<wire::GroupCreate>(&body)) {
    if (!postpone_for_loan(body)) requests.on_create(*create);
  } else if (const auto* request = get_if<wire::TreeRequest>(&body)) {
    requests.on_tree_request(*request);
  } else if (const auto* change = get_if<wire::GroupChange>(&body)) {
    const bool alters =
        change->kind != wire::ChangeKind::look && change->kind != wire::ChangeKind::offer;
    if (!alters || changes.refusal(*change) || !postpone_for_loan(body))
      administration.on_change(*change);
  }
}

// After a search. If the group has to wait, whatever gets no answer is repeated by its sender.
void Scribe::Parts::answer_held(const wire::RoutedBody& body, Roots::Service service) {
  using enum Roots::Service;
  if (service == served || service == unknown) return answer(body, service == served);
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
  } else if (holds_alternative<wire::LoanCall>(body) ||
             holds_alternative<wire::RecoveryData>(body)) {
    answer(body, false);
  }
}

// A creation, a deletion or a new access list must not be bypassed by the borrower of a loan.
bool Scribe::Parts::postpone_for_loan(const wire::RoutedBody& body) {
  const Id id = *group_of(body);
  Group* group = table.find(id);
  if (!group || !group->serves_as_root()) return false;
  const RootRecord& record = *roots.record(id);
  if ((!group->loan() && core.now() >= record.claims_until) ||
      (record.state.created && holds_alternative<wire::GroupCreate>(body)))
    return false;
  // During a handover, the asker repeats it.
  if (group->standing() == Standing::root) make_loans().lender().postpone(*group, id, body);
  return true;
}

// --- Direct messages ---

void Scribe::Parts::on(PeerRef from, wire::Publish& message) {
  if (!is_internal(message.name)) message.reply_within_ms = core.left_of(message.reply_within_ms);
  if (!dissemination.acceptable(message.body)) {
    ++core.counters.limits_met;
  } else if (!outlived(message, 0)) {
    if (message.omitted != 0) return dissemination.pass_to_root(from, std::move(message));
    dissemination.on_direct_publish(from, message);
  }
}

void Scribe::Parts::on(PeerRef from, wire::Multicast& message) {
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
    if (loans) loans->enrolments().on_tree_multicast(message.group);
  }
}

}  // namespace canopy::scribe
