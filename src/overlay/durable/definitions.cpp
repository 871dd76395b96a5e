#include "overlay/durable/definitions.hpp"

#include "overlay/durable/calls.hpp"
#include "overlay/durable/rivals.hpp"
#include "overlay/scribe/common/access.hpp"
#include "overlay/wire/state_codec.hpp"

namespace canopy::durable {

using boost::system::error_code;

namespace {
constexpr Duration definition_lifetime = std::chrono::seconds(2);
}

const wire::GroupState* Definitions::recent(const Id& group) {
  const auto found = entries_.find(group);
  if (found == entries_.end()) return nullptr;
  const Duration left = found->second.expires - host_.env.now();
  if (left <= Duration::zero()) return nullptr;
  // An entry in use is renewed early, so that a busy log's calls do not wait for a fetch.
  if (left < definition_lifetime / 2 && found->second.this_fetch.empty())
    refresh(group, [](errc, const wire::GroupState&) {});
  return &found->second.state;
}

void Definitions::refresh(const Id& group, Known known) {
  Entry& entry = entries_[group];
  entry.next_fetch.push_back(std::move(known));
  if (entry.this_fetch.empty()) fetch(group);
}

void Definitions::await(const Id& group, Known known) {
  std::vector<Known>& waiting = entries_[group].this_fetch;
  if (waiting.empty()) return refresh(group, std::move(known));
  waiting.push_back(std::move(known));
}

std::string Definitions::other_owner(const Id& group) const {
  const std::string& owner = entries_.at(group).owner;
  return owner == host_.env.peers()[host_.self].name ? std::string() : owner;
}

void Definitions::fetch(const Id& group) {
  Entry& entry = entries_.at(group);
  entry.this_fetch.swap(entry.next_fetch);
  storage_(group, make_call(Call::GET_DEFINITION, {}), [this, group](Answer&& answer) {
    if (answer.error() != 0) return finish(group, error_of(answer));
    const auto stored = wire::decode_state(answer.definition());
    if (!stored || stored->group != group) return finish(group, errc::unavailable);
    entries_.at(group).owner = answer.detail();
    ask_root(*stored);
  });
}

void Definitions::ask_root(const wire::GroupState& stored) {
  host_.scribe.look_before_offer(stored.name, [this, stored](error_code error,
                                                             const wire::GroupState& known) {
    if (error && error != errc::no_such_group) return finish(stored.group, errc::unavailable);
    const bool root_knows_log = known.mode == stored.mode && known.life >= stored.life &&
                                known.first_store == stored.first_store;
    if (root_knows_log) return reconcile(stored, known);
    // The answer to an offer distinguishes a deleted group from a forgotten one.
    host_.scribe.offer(stored, [this, stored](error_code failed, const wire::GroupState& merged) {
      if (failed) return finish(stored.group, errc::unavailable);
      reconcile(stored, merged);
    });
  });
}

void Definitions::reconcile(const wire::GroupState& stored, const wire::GroupState& current) {
  // The name was deleted, and then created by a root that had no tombstone to count its lives from.
  if (current.is_created_without_log() && current.life <= stored.life) return set_aside(stored);
  if (current.name != stored.name || current.life < stored.life)
    return finish(stored.group, errc::unavailable);
  if (!is_rival(stored, current)) return update(stored, current);
  entries_.at(stored.group).expires = {};
  if (current.life == stored.life) {
    find_older_log(stored, current);
  } else {
    set_aside(stored);
  }
}

void Definitions::find_older_log(const wire::GroupState& stored, const wire::GroupState& current) {
  Call probe = make_call(Call::PROBE, stored.name);
  probe.set_life(current.life);
  probe.set_first_store(current.first_store);
  probe.set_rival(set_aside_definition(stored).group.high64());
  find_(probe, [this, stored, current](const Location& location) {
    if (location.home) return set_aside(stored);
    const bool other_has_answered = location.stores.contains(current.first_store) ||
                                    location.lacking.contains(current.first_gateway);
    if (location.uncertain || !other_has_answered) return finish(stored.group, errc::no_such_group);
    // The other creation was interrupted, so this log is the only one. It stays marked as a rival,
    // in case the other one appears after all.
    wire::GroupState kept = stored;
    kept.access = current.access;
    update(stored, kept);
  });
}

void Definitions::set_aside(const wire::GroupState& stored) {
  const wire::GroupState renamed = set_aside_definition(stored);
  report_set_aside(renamed);
  Call call = make_call(Call::SET_ASIDE, stored.name);
  call.set_life(stored.life);
  call.set_first_store(stored.first_store);
  call.set_definition(wire::encode_state(renamed));
  // After a failure, the log's next maintenance tries again.
  storage_(stored.group, call, [this, from = stored.group, to = renamed.group](Answer&& answer) {
    if (answer.error() == 0) {
      ++host_.incidents.logs_set_aside;
      // The fetch offers the new group's definition to its root.
      refresh(to, [](errc, const wire::GroupState&) {});
    }
    finish(from, errc::no_such_group);
  });
}

void Definitions::report_set_aside(const wire::GroupState& state) {
  const bool is_new = host_.incidents.set_aside.emplace(state.group, state).second;
  if (is_new) host_.env.warn(set_aside_text(state) + ". " + set_aside_remedy(state));
}

// Brings the log's copy up to date. A later life deletes the log.
void Definitions::update(const wire::GroupState& stored, const wire::GroupState& current) {
  if (current.life == stored.life &&
      scribe::mark_of(current.access) == scribe::mark_of(stored.access))
    return finish(stored.group, {}, current);
  // This store has already deleted the log once, so a restore must have brought it back.
  if (current.log_removed.life > stored.life && current.log_removed.store == store_)
    return reinstate(stored, current);
  Call call = make_call(Call::SET_DEFINITION, stored.name);
  call.set_definition(wire::encode_state(current));
  call.set_life(current.life);
  storage_(stored.group, call,
           [this, removes = current.life > stored.life, current](Answer&& answer) {
             if (removes && error_of(answer) == errc::no_such_group) return record_removal(current);
             finish(current.group, error_of(answer), current);
           });
}

// If this fails, a restore of the log is taken for a deletion that is still to be carried out.
void Definitions::record_removal(wire::GroupState current) {
  current.log_removed = {current.life, store_};
  host_.scribe.offer(current, [this, group = current.group](error_code, const wire::GroupState&) {
    finish(group, errc::no_such_group);
  });
}

// The log changes first, so every gateway and every retry arrives at the same life. A group that
// has been created again is never replaced, because its messages may be in another store.
void Definitions::reinstate(const wire::GroupState& stored, const wire::GroupState& current) {
  if (!current.deleted()) {
    const bool is_new = warned_of_restore_.insert(stored.group).second;
    if (is_new)
      host_.env.warn(
          "a restore has brought back the durable group '" + stored.name.name +
          "', but another group has that name now: "
          "`canopy delete` returns to the restored one, and `canopy create --mode durable` may "
          "overwrite it");
    return finish(stored.group, errc::no_such_group);
  }
  warned_of_restore_.erase(stored.group);
  wire::GroupState next = stored;
  next.life = current.life + 1;
  next.epoch = std::max(stored.epoch, current.epoch) + 1;
  Call call = make_call(Call::REINSTATE, stored.name);
  call.set_life(stored.life);
  call.set_position(next.life);
  call.set_definition(wire::encode_state(next));
  storage_(stored.group, call, [this, next](Answer&& answer) {
    if (answer.error() != 0) return finish(next.group, errc::unavailable);
    host_.env.warn("a restore has brought back the deleted durable group '" + next.name.name + "'");
    ask_root(next);
  });
}

void Definitions::finish(const Id& group, errc error, const wire::GroupState& state) {
  if (error == errc::no_such_group) host_.incidents.set_aside.erase(group);
  if (error == errc{} && !former_name(state).empty()) report_set_aside(state);
  Entry& entry = entries_.at(group);
  entry.state = state;
  entry.expires = error == errc{} ? host_.env.now() + definition_lifetime : MonoTime{};
  const std::vector<Known> waiting = std::exchange(entry.this_fetch, {});
  if (!entry.next_fetch.empty()) fetch(group);
  host_.env.after(definition_lifetime, [this, group] {
    const auto found = entries_.find(group);
    if (found != entries_.end() && found->second.this_fetch.empty() &&
        found->second.expires <= host_.env.now())
      entries_.erase(found);
  });
  for (const Known& known : waiting) known(error, state);
}

}  // namespace canopy::durable
