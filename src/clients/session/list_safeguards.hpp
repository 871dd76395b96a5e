// The checks that a caller of `create` or `set-access` can request for the new access list. They
// are optional, because a script may well hand a group over, or list a peer that has yet to start.
// Used on the node's executor only.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>

#include "clients/session/verbs.hpp"

namespace canopy::clients {

struct ListSafeguards {
  // Calls `proceed` with the list to store, or else answers the call with a refusal. A new group
  // has no list `before`.
  void apply(const VerbCall& call, const std::optional<AccessList>& before, AccessList wanted,
             const std::function<void(const AccessList&)>& proceed) const;

  bool token_manages = false;  // the caller's group token is added to the managers
  bool keep_manage = false;    // the caller must still be able to manage the group
  bool check_peers = false;    // each peer that the change adds to a grant must be in the ring
  std::map<Key, std::string> peer_entries = {};  // as the caller has written them
};

}  // namespace canopy::clients
