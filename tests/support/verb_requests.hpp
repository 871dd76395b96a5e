// Control requests for verbs, which several tests send.
#pragma once

#include <string>

#include <boost/json/object.hpp>

#include <canopy/error.hpp>
#include <canopy/inspect.hpp>

#include "node/client/verb_results.hpp"

namespace canopy::control {

// The group's name is empty for a verb that has none.
inline RequestEnvelope call_request(const std::string& verb, const wire::GroupName& group = {},
                                    const boost::json::object& parameters = {}) {
  return client::verb_request(verb, {group.name, group.creator}, "", parameters);
}

inline RequestEnvelope create_request(const wire::GroupName& group,
                                      wire::GroupMode mode = wire::GroupMode::best_effort,
                                      boost::json::object settings = {}) {
  settings["mode"] = canopy::to_string(static_cast<canopy::GroupMode>(mode));
  return call_request("create", group, settings);
}

}  // namespace canopy::control
