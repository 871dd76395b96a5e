// A topic publishes to a subscribed group with the daemon's rights, which a remote client does not
// have. Such a client may therefore subscribe only a group to which it may publish itself.
#pragma once

#include <optional>

#include <canopy/message.hpp>

#include "clients/session/fields.hpp"

namespace canopy::clients {

// The group that a gateway action would subscribe, if any. Throws InvalidRequest.
inline std::optional<GroupName> subscribed_group(std::string_view action, std::string_view json) {
  if (action != "SNS.Subscribe") return std::nullopt;
  Fields parameters = Fields::from_json(json);
  if (parameters.required_text("Protocol") != "canopy") return std::nullopt;
  return GroupName::parse(parameters.required_text("Endpoint"));
}

}  // namespace canopy::clients
