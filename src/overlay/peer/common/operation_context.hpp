// What the public operations need from their node: its protocols, and whether an operation may
// begin. For the overlay's thread.
#pragma once

#include <span>

#include <canopy/options.hpp>

#include "base/error_cause.hpp"
#include "base/process.hpp"
#include "base/promise.hpp"
#include "base/text.hpp"
#include "overlay/peer/common/host.hpp"
#include "overlay/peer/common/values.hpp"
#include "overlay/scribe/overlay_peer.hpp"

namespace canopy::node {

struct OperationContext {
  const NodeOptions& options;
  const NodeState& state;
  const PeerTable& peers;
  scribe::OverlayPeer& peer;
  peer::Host& host;
  // Calls Peer::after_input(). An operation must call it after it has used the protocols.
  std::function<void()> after_input;
  // Whether the name is restricted and this peer is in a minority, so that it admits nobody new.
  std::function<bool(const wire::GroupName&)> is_closed;

  scribe::Scribe& scribe() const { return peer.scribe(); }

  // Whether name and creator together end with the creator of the internal groups. A group's id is
  // the hash of the two without a separator, so any split of an internal group's name would take
  // that group's id.
  static bool is_reserved(std::string_view name, std::string_view creator) {
    static const std::string& internal = immortal(scribe::internal_group({}).creator);
    const std::size_t in_name = internal.size() - std::min(internal.size(), creator.size());
    return creator.ends_with(std::string_view(internal).substr(in_name)) &&
           name.ends_with(std::string_view(internal).substr(0, in_name));
  }

  bool is_stopping() const { return state == NodeState::departing || state == NodeState::stopped; }
  // Why an operation may not begin, or errc{} if it may. `group` is null if it names no group.
  errc refusal(const wire::GroupName* group) const {
    if (is_stopping()) return errc::shutting_down;
    if (state != NodeState::active) return errc::not_active;
    if (group && !(is_valid_name(group->name) && is_valid_name(group->creator)))
      return errc::bad_name;
    if (group && is_reserved(group->name, group->creator)) return errc::bad_name;
    return {};
  }
  // Returns true if the operation was cancelled, or has now been failed.
  template <class Done>
  bool refuse(const std::shared_ptr<Done>& done, const wire::GroupName* group) const {
    if (done->claimed()) return true;
    const errc error = refusal(group);
    if (error != errc{}) done->fail(error);
    return error != errc{};
  }

  // Fails the operation and returns true if the name is closed. This is for operations that a tree
  // would admit by its own copy of the access list, without asking the root.
  template <class Done>
  bool refuse_closed(const std::shared_ptr<Done>& done, const wire::GroupName& group) const {
    if (!is_closed(group)) return false;
    done->fail(closed_name_error());
    return true;
  }
  static boost::system::error_code closed_name_error() {
    return explained(errc::unavailable, ErrorCause::out_of_reach);
  }

  wire::GroupName full_name(const GroupName& group) const {
    return to_wire(group, options.cluster);
  }
  PeerInfo info(PeerRef one) const { return to_peer_info(peers[one]); }
  std::vector<PeerInfo> infos(std::span<const PeerRef> some) const {
    std::vector<PeerInfo> all;
    all.reserve(some.size());
    for (const PeerRef one : some) all.push_back(info(one));
    return all;
  }
};

}  // namespace canopy::node
