#include "clients/session/list_safeguards.hpp"

#include <algorithm>

#include <fmt/format.h>

namespace canopy::clients {
namespace {

bool admits_token(const Grant& grant, const std::string& token) {
  return grant.everybody ||
         (!token.empty() && std::ranges::contains(grant.tokens, token_id(token)));
}

// Both this daemon and the group's root must agree, and the root sees only the daemon and the
// token.
bool would_manage(const VerbCall& call, const AccessList& list) {
  const Client& client = call.permissions.client();
  if (admits_token(list.manage, call.token) || call.hub.access.is_operator(client, call.token))
    return true;
  GroupDefinition group;
  group.access = list;
  return std::ranges::contains(list.manage.peers, call.hub.node.self().id) &&
         call.hub.access.may_manage(client, group, call.token);
}

std::vector<Key> added_peers(const AccessList& before, const AccessList& after) {
  std::vector<Key> added;
  for (const auto grant : {&AccessList::publish, &AccessList::join, &AccessList::manage})
    for (const Key& peer : (after.*grant).peers)
      if (!std::ranges::contains((before.*grant).peers, peer)) added.push_back(peer);
  return added;
}

}  // namespace

void ListSafeguards::apply(const VerbCall& call, const std::optional<AccessList>& before,
                           AccessList wanted,
                           const std::function<void(const AccessList&)>& proceed) const {
  AccessList effective = wanted;
  if (!before && wanted.manage == Grant{.everybody = false})
    effective.manage.peers = {call.hub.node.self().id};
  if (token_manages && call.token.size() < token_size_min)
    return call.done(failure(
        400, "invalid_request",
        fmt::format("a manager's group token must have at least {} bytes", token_size_min)));
  if (token_manages && !admits_token(effective.manage, call.token)) {
    effective.manage.tokens.push_back(token_id(call.token));
    wanted = effective;
  }
  if (keep_manage && !would_manage(call, effective))
    return call.done(failure(409, "locked_out",
                             "with this access list, you could no longer change or delete the "
                             "group: give a group token, and add it to the managers"));
  const std::vector<Key> added = added_peers(before.value_or(AccessList{}), wanted);
  if (!check_peers || added.empty()) return proceed(wanted);
  call.hub.node.async_ring([=, entries = peer_entries](error_code error, const Ring& ring) {
    if (error) return call.done(failure(error));
    for (const auto& [id, entry] : entries)
      if (std::ranges::contains(added, id) && !std::ranges::contains(ring.peers, id, &PeerInfo::id))
        return call.done(
            failure(400, "no_such_peer", fmt::format("'{}' was not found in the ring", entry)));
    proceed(wanted);
  });
}

}  // namespace canopy::clients
