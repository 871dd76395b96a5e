// When an operation cannot even begin. Of Overlay's own source files only.
#pragma once

#include <memory>

#include <canopy/error.hpp>

#include "base/text.hpp"
#include "node/overlay.hpp"

namespace canopy::node {

// True if so; it has failed then.
template <class... Results>
bool Overlay::refuse(const std::shared_ptr<Operation<Results...>>& done,
                     const wire::GroupName* group) const {
  if (done->claimed()) return true;  // cancelled while it waited
  const errc error = refusal(group);
  if (error != errc{}) done->fail(error);
  return error != errc{};
}

inline errc Overlay::refusal(const wire::GroupName* group) const {
  if (state_ == NodeState::departing || state_ == NodeState::stopped) return errc::shutting_down;
  if (state_ != NodeState::active) return errc::not_active;
  if (group && !(is_valid_name(group->name) && is_valid_name(group->creator)))
    return errc::bad_name;
  if (group && scribe::is_internal(*group)) return errc::bad_name;
  return {};
}

}  // namespace canopy::node
