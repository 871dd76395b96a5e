// Decides which control requests a remote client may make. A request that has a verb needs what
// that verb needs, so `canopy --server` and the HTTP routes cannot differ.
#pragma once

#include "clients/session/session.hpp"
#include "overlay/wire/control_messages.hpp"

namespace canopy::node {

// The `canopy` command writes out the default creator, and a token's patterns may omit it.
clients::Client with_both_creator_forms(clients::Client client, const std::string& cluster);

struct GroupDemand {
  clients::Rights rights = clients::Rights::admin;
  std::optional<clients::GroupRight> group_right;
  GroupName group;
  std::string token;
  std::optional<std::uint64_t> list_version = {};  // that a change of the list is based on
};

// Checks the token's rights, and throws clients::InvalidRequest if it lacks one. Returns what a
// group's access list must allow too. Sessions check that for subscriptions, messages and verbs.
std::optional<GroupDemand> require_rights(const clients::Client& client,
                                          const control::RequestEnvelope& envelope);

void check_access_list(clients::Hub& hub, const clients::Client& client, const GroupDemand& demand,
                       clients::GroupAccess::Handler done);

}  // namespace canopy::node
