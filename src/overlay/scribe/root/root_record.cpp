#include "overlay/scribe/root/root_record.hpp"

namespace canopy::scribe {

void RootRecord::change_role(RoleEvent event) noexcept {
  switch (event) {
    case RoleEvent::root_failed:
      if (role_ == RootRole::replica) role_ = RootRole::rootless;
      break;
    case RoleEvent::root_heard:
    case RoleEvent::state_offered:
      if (role_ == RootRole::rootless) role_ = RootRole::replica;
      break;
    case RoleEvent::service_began: role_ = RootRole::root; break;
    case RoleEvent::was_absent:
      if (role_ == RootRole::root) role_ = RootRole::in_doubt;
      break;
    case RoleEvent::search_ended:
      if (role_ == RootRole::in_doubt) role_ = RootRole::root;
      break;
    case RoleEvent::service_stopped:
      if (is_own()) role_ = RootRole::replica;
      break;
  }
}

void RootRecord::change_rival_check(RivalEvent event) noexcept {
  if (event == RivalEvent::checked || !is_own()) {
    rival_check_ = RivalCheck::none;
  } else if (event == RivalEvent::peer_returned_to_lone_node) {
    rival_check_ = RivalCheck::due_after_isolation;
  } else if (rival_check_ == RivalCheck::none) {
    rival_check_ = RivalCheck::due;
  }
}

}  // namespace canopy::scribe
