#include "overlay/scribe/root/administration.hpp"

#include <algorithm>
#include <map>
#include <utility>

#include <canopy/error.hpp>

#include "base/error_cause.hpp"
#include "base/lazy.hpp"
#include "overlay/scribe/common/answers.hpp"
#include "overlay/scribe/common/group_name.hpp"
#include "overlay/scribe/common/pending_calls.hpp"
#include "overlay/scribe/common/time_left.hpp"

namespace canopy::scribe {

namespace {

constexpr std::size_t changes_max = 1024;  // under way
constexpr Duration drain_review_interval = std::chrono::milliseconds(2);

}  // namespace

struct Administration::State {
  struct Pending {
    wire::GroupChange message;
    StateCompletion done;
    MonoTime deadline;
    Absence absence = Absence::awaited;
    boost::system::error_code timeout = errc::timed_out;
  };
  PendingCalls<Pending> pending;
  Answers<wire::GroupChangeReply> answers;

  // Deletions that wait for the group's last messages to arrive. Each group has at most one.
  struct Drain {
    wire::GroupChange change;
    MonoTime give_up_at;
    MonoTime asker_leaves_at;
  };
  std::map<Id, Drain> drains;
  MonoTime review_at = never;
};

Administration::Administration(Environment& core, GroupTable& table, Roots& roots,
                               RootAdministration& changes, Keeping& keeping, FlowControl& flow)
    : core_(core),
      table_(table),
      roots_(roots),
      changes_(changes),
      keeping_(keeping),
      flow_(flow) {}
Administration::~Administration() = default;

Administration::State& Administration::state() { return get_or_make(state_); }

// --- Asking ---

void Administration::look(const wire::GroupName& name, StateCompletion done) {
  ask({}, name, std::move(done));
}

void Administration::look_before_offer(const wire::GroupName& name, StateCompletion done) {
  ask({}, name, std::move(done), Absence::reported);
}

void Administration::offer(const wire::GroupState& kept, StateCompletion done) {
  ask({.kind = wire::ChangeKind::offer, .states = {kept}}, kept.name, std::move(done));
}

void Administration::set_access(const wire::GroupName& name, std::uint64_t expected,
                                wire::AccessRef rights, const TokenKey& key, StateCompletion done) {
  wire::GroupChange change;
  change.kind = wire::ChangeKind::set_access;
  change.expected = expected;
  change.access = std::move(rights);
  change.proof =
      core_.access.prove(group_id(name, core_.pastry.config().id_bits), wire::Right::manage, key);
  ask(std::move(change), name, std::move(done));
}

void Administration::remove(const wire::GroupName& name, const TokenKey& key,
                            StateCompletion done) {
  wire::GroupChange change;
  change.kind = wire::ChangeKind::remove;
  change.proof =
      core_.access.prove(group_id(name, core_.pastry.config().id_bits), wire::Right::manage, key);
  ask(std::move(change), name, std::move(done));
}

void Administration::ask(wire::GroupChange change, const wire::GroupName& name,
                         StateCompletion done, Absence absence) {
  errc error{};
  if (!valid_name(name)) error = errc::bad_name;
  if (change.access && grants_of(*change.access) > wire::grants_max) error = errc::limit;
  if (state().pending.all().size() >= changes_max) error = errc::queue_full;
  if (!core_.pastry.active()) error = errc::not_active;
  if (core_.departing) error = errc::shutting_down;
  if (error != errc{}) {
    core_.upcalls.call([done = std::move(done), error] { done(error, {}); });
    return;
  }
  change.group = group_id(name, core_.pastry.config().id_bits);
  change.name = name;
  change.origin = core_.self;
  const MonoTime deadline = core_.now() + core_.operation_time(core_.config.change_timeout);
  change.within_ms = time_left(deadline, core_.now());
  change.nonce = state_->pending.new_nonce();
  state_->pending.add(core_, change.nonce, {change, std::move(done), deadline, absence});
  core_.pastry.route(change.group, change);
}

void Administration::tick() {
  if (!state_) return;
  if (state_->review_at <= core_.now()) review_drains();
  const auto repeat = [this](State::Pending& pending) {
    pending.message.repeated = true;
    pending.message.within_ms = time_left(pending.deadline, core_.now());
    const wire::GroupChange message = pending.message;  // answered within the call, maybe
    core_.pastry.route(message.group, message);
  };
  state_->pending.tick(core_, repeat, [this](std::uint32_t nonce) {
    end(nonce, state_->pending.find(nonce)->timeout);
  });
}

MonoTime Administration::next_deadline() const {
  return state_ ? std::min(state_->pending.next_deadline(), state_->review_at) : never;
}

void Administration::end(std::uint32_t nonce, boost::system::error_code error,
                         const wire::GroupState& result) {
  core_.upcalls.call(
      [done = state_->pending.take(nonce).done, error, result] { done(error, result); });
}

void Administration::on_reply(const wire::GroupChangeReply& reply) {
  if (reply.nonce == 0) return roots_.on_offered(reply);
  if (!state_) return;
  State::Pending* found = state_->pending.find(reply.nonce);
  if (!found || found->message.group != reply.group) return;
  if (reply.out_of_reach && found->absence == Absence::awaited) {
    found->timeout = explained(errc::timed_out, ErrorCause::out_of_reach);
    return;
  }
  boost::system::error_code error;
  if (reply.error != 0) error = static_cast<errc>(reply.error);
  // By a root that has been replaced since, it seems; anyhow it is gone.
  const wire::GroupChange& asked = found->message;
  const bool removes = asked.kind == wire::ChangeKind::remove;
  if (error == errc::unavailable && removes)
    error = explained(errc::unavailable, ErrorCause::out_of_reach);
  if (error == errc::no_such_group) {
    if (!reply.states.empty()) {
      error = explained(errc::no_such_group, ErrorCause::only_subscribers);
    } else if (removes && asked.repeated) {
      error = {};
    } else if (reply.deleted) {
      error = explained(errc::no_such_group, ErrorCause::deleted);
    }
  }
  end(reply.nonce, error, reply.states.empty() ? wire::GroupState{} : reply.states.front());
}

void Administration::shut_down() {
  while (state_ && !state_->pending.all().empty()) {
    end(state_->pending.all().begin()->first, errc::shutting_down);
  }
}

// --- At the root, which serves the group or has found that nobody does ---

void Administration::on_change(const wire::GroupChange& change) {
  if (change.kind == wire::ChangeKind::offer) {
    for (const wire::GroupState& offered : change.states) {
      if (offered.group != change.group) continue;
      // Only gateways wait for the answer.
      change.nonce != 0 ? roots_.adopt_from_gateway(offered) : roots_.adopt(offered);
    }
    const RootRecord* record = roots_.record(change.group);
    const bool is_valid = !record || core_.events.validity_of(record->state) == Validity::valid;
    return answer(change, is_valid ? boost::system::error_code() : errc::unavailable);
  }
  if (roots_.is_outdated(change.group)) return;
  if (change.kind == wire::ChangeKind::look) return answer(change, {});
  if (const auto* known = state().answers.find(change.origin, change.nonce)) {
    if (known->reply && change.origin != core_.self) core_.send(change.origin, *known->reply);
    return;
  }
  // In doubt whether it still is the root, or about to hand over: what was changed now
  // could get lost.
  if (roots_.hold_in_doubt(change.group, change)) return;
  const Group* group = table_.find(change.group);
  if (group && group->standing() == Standing::handing_over) return;  // it asks again
  // A deletion would also end what the other side of a cut has made of the group meanwhile.
  if (change.kind == wire::ChangeKind::remove && !changes_.refusal(change) &&
      core_.events.ring_standing().missing > core_.events.ring_standing().present + 1)
    return answer(change, errc::unavailable);
  if (!wait_for_drain(change)) carry_out(change);
}

// A deletion would overtake the acknowledged messages that are still on their way. A further one
// that comes meanwhile is dropped, and its asker repeats it.
bool Administration::wait_for_drain(const wire::GroupChange& change) {
  Group* group = table_.find(change.group);
  if (change.kind != wire::ChangeKind::remove || !group || group->children.empty() ||
      !core_.config.maintenance || changes_.refusal(change))
    return false;
  if (state_->drains.contains(change.group)) return true;
  flow_.drain(*group, change.group);
  if (flow_.is_drained(change.group)) return false;
  Duration within = core_.operation_time(core_.config.change_timeout);
  if (change.within_ms != 0)
    within = std::min<Duration>(within, std::chrono::milliseconds(change.within_ms));
  const MonoTime now = core_.now();
  state_->drains[change.group] = {change, now + within * 7 / 10, now + within};
  state_->review_at = core_.start_timer(std::min(state_->review_at, now + drain_review_interval));
  return true;
}

void Administration::review_drains() {
  const MonoTime now = core_.now();
  auto& drains = state_->drains;
  for (auto next = drains.begin(); next != drains.end();) {
    const Id id = next->first;
    Group* group = table_.find(id);
    const bool serves =
        group && group->standing() == Standing::root && !roots_.record(id)->is_in_doubt();
    if (serves && now < next->second.give_up_at && !flow_.is_drained(id)) {
      ++next;
      continue;
    }
    State::Drain drain = std::move(next->second);
    next = drains.erase(next);
    if (group) group->orders.draining = false;
    if (!serves || now >= drain.asker_leaves_at) continue;  // the asker repeats it, if it waits
    drain.change.within_ms = time_left(drain.asker_leaves_at, now);
    carry_out(drain.change);
  }
  const auto slices = static_cast<Duration::rep>(1 + drains.size() / slice_items_max);
  state_->review_at = drains.empty() ? never : now + slices * drain_review_interval;
}

void Administration::carry_out(const wire::GroupChange& change) {
  state_->answers.begin(change.origin, change.nonce);
  const auto error = change.kind == wire::ChangeKind::remove ? changes_.remove(change)
                                                             : changes_.set_access(change);
  // The asker takes this error for the success of an earlier attempt.
  const RootRecord* record = roots_.record(change.group);
  const bool was_removed = change.kind == wire::ChangeKind::remove && change.repeated && record &&
                           record->state.deleted();
  if (error && !was_removed) return answer(change, error);
  keeping_.when_kept(change.group, change.origin, change.within_ms,
                     [this, change](boost::system::error_code unkept) { answer(change, unkept); });
}

void Administration::answer(const wire::GroupChange& change, boost::system::error_code error) {
  wire::GroupChangeReply reply{.nonce = change.nonce, .group = change.group};
  reply.error = static_cast<std::uint16_t>(error.value());
  if (change.kind == wire::ChangeKind::offer) {
    if (const RootRecord* record = roots_.record(change.group)) {
      reply.states.push_back(RootRegistry::told(*record, core_.now()));
    }
  } else if (const auto known = changes_.known(change.group)) {
    reply.states.push_back(*known);
    // A look at an ordered group also tells how far its order has got.
    const Group* group = table_.find(change.group);
    if (change.kind == wire::ChangeKind::look && known->mode == wire::GroupMode::ordered && group)
      reply.states.back().closed = group->position();
  } else {
    reply.deleted = roots_.record(change.group) != nullptr;
    if (change.kind == wire::ChangeKind::look)
      reply.error = static_cast<std::uint16_t>(errc::no_such_group);
  }
  if (change.nonce != 0) state().answers.end(change.origin, change.nonce, reply);
  send_reply(change.origin, reply);
}

// A caller that does not wait for the definition takes this answer as errc::no_such_group.
void Administration::answer_out_of_reach(const wire::GroupChange& look) {
  send_reply(look.origin, {.nonce = look.nonce,
                           .group = look.group,
                           .error = static_cast<std::uint16_t>(errc::no_such_group),
                           .out_of_reach = true});
}

void Administration::send_reply(PeerRef to, const wire::GroupChangeReply& reply) {
  if (to == core_.self) {
    on_reply(reply);
  } else {
    core_.send(to, reply);
  }
}

}  // namespace canopy::scribe
