// The administrative verbs. One row of the table in verbs.cpp offers a verb over HTTP, WebSocket
// and the control socket.
#pragma once

#include <optional>
#include <span>

#include <canopy/bridge.hpp>

#include "clients/session/fields.hpp"
#include "clients/session/hub.hpp"
#include "clients/session/permissions.hpp"

namespace canopy::clients {

struct VerbCall {
  Hub& hub;
  Permissions permissions;
  GroupName group;
  std::string token;  // for the group's access list
  ResultHandler done;

  // A completion handler of the node that reports an error, or else `describe(results...)`.
  template <class Describe>
  auto answer(Describe describe) const {
    return
        [report = done, describe = std::move(describe)](error_code error, const auto&... results) {
          report(error ? failure(error) : Result{describe(results...)});
        };
  }
  auto answer() const {
    return answer([] { return json::object(); });
  }
};
using VerbAction = std::function<void(const VerbCall& call)>;

struct Verb {
  enum class Kind : std::uint8_t { reads_daemon, changes_daemon, reads_group, changes_group };
  enum Trait : std::uint8_t {
    concerns_queue = 1,
    maintains_daemon_groups = 2,  // needed to set up or repair the daemons' own groups
    filters_names = 4,            // a right with a pattern is enough, and limits the answer
    has_direction = 8,            // a bridge into the group needs the right to publish instead
  };

  std::string_view name;
  Kind kind;
  Rights rights;
  std::optional<GroupRight> group_right;
  // Reads the parameters, or throws InvalidRequest. The action runs once access has been granted.
  // Without a `group_right` it runs at once, and may throw too.
  VerbAction (*prepare)(Fields& parameters);
  unsigned traits = 0;

  bool has(Trait trait) const noexcept { return (traits & trait) != 0; }
  bool has_group() const noexcept {
    return kind == Kind::reads_group || kind == Kind::changes_group;
  }
  bool changes() const noexcept {
    return kind == Kind::changes_daemon || kind == Kind::changes_group;
  }
};

std::span<const Verb> all_verbs();
// Null if there is none of this name.
const Verb* find_verb(std::string_view name);
// Their names, for error messages.
std::string verb_names();

// bridge_verbs.cpp
BridgeDirection bridge_direction(Fields& parameters);
VerbAction bridges_verb(Fields& parameters);
VerbAction add_bridge_verb(Fields& parameters);
VerbAction remove_bridge_verb(Fields& parameters);

// inspection_verbs.cpp
VerbAction status_verb(Fields& parameters);
VerbAction ring_verb(Fields& parameters);
VerbAction route_verb(Fields& parameters);
VerbAction groups_verb(Fields& parameters);
VerbAction clients_verb(Fields& parameters);
VerbAction tree_verb(Fields& parameters);

// path_verb.cpp
VerbAction path_verb(Fields& parameters);

// transfer_verbs.cpp
VerbAction restriction_verb(Fields& parameters);
VerbAction transfers_verb(Fields& parameters);
VerbAction report_transfer_verb(Fields& parameters);

// health.cpp
VerbAction health_verb(Fields& parameters);
VerbAction doctor_verb(Fields& parameters);
VerbAction forget_peer_verb(Fields& parameters);

}  // namespace canopy::clients
