// Whether a group's access list allows a call to its log. The gateway always checks this. A caller
// that waits for the gateway does too, so that a denied call fails at once.
#pragma once

#include "overlay/durable/calls.hpp"
#include "overlay/scribe/common/access.hpp"
#include "overlay/scribe/common/access_control.hpp"

namespace canopy::durable {

inline bool is_management(const Call& call) {
  return call.kind() == Call::SET_RETENTION || call.kind() == Call::PURGE ||
         (call.kind() == Call::DESCRIBE && call.as_manager());
}

// Whether the caller knows a later access list, as after a partition in which the gateway has
// missed a revocation. A state that was stored without a generation cannot be compared.
inline bool is_behind_caller(const wire::GroupState& state, const Call& call) {
  if (state.generation == 0 || state.generation > call.generation()) return false;
  return !scribe::is_or_follows(state.access, call.list_mark());
}

inline bool allows_call(scribe::AccessControl& access, const wire::GroupState& state,
                        const Call& call, PeerRef caller) {
  if (state.name != name_of(call)) return false;
  if (call.kind() == Call::GET_RETENTION)
    return true;  // The limits are as public as the definition.
  auto right = is_append(call) ? wire::Right::publish : wire::Right::join;
  if (is_management(call)) right = wire::Right::manage;
  // The log captures such messages from other names. The publisher's peer has not checked its
  // client against this group's list, so only a token counts, and not the peer's identity.
  const bool is_captured = !call.chunks().empty() && !call.chunks(0).names().empty();
  if (is_captured && state.access && !state.access->publish.everybody) {
    const wire::Grant tokens{.everybody = false, .keys = state.access->publish.keys};
    return access.allows(tokens, right, state.group, caller, proof_of(call));
  }
  return access.allows(state.access, right, state.group, caller, proof_of(call));
}

}  // namespace canopy::durable
