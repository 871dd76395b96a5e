#include "node/bootstrap/name_guard.hpp"

#include <algorithm>
#include <utility>

#include <canopy/error.hpp>

#include "base/options/option_value.hpp"
#include "io/log.hpp"

namespace canopy::node {

// Either the known peer has moved, or two processes share a name. A handshake with the joiner
// decides, because the links then test whether the known process still answers.
bool NameGuard::hold(PeerRef from, wire::Message& message) {
  const auto* routed = get_if<wire::Routed>(&message);
  if (!routed || !routed->body) return false;
  const PeerRef self = peer_.pastry().self();
  const auto* request = get_if<wire::JoinRequest>(routed->body.get());
  if (!request || !request->joiner || request->joiner == self) return false;
  const PeerRef joiner = request->joiner;
  const PeerDescriptor& claimed = peers_[joiner];
  const PeerRef known =
      claimed.id == peers_.id(self) ? self : peer_.pastry().leaf_set().find(claimed.id);
  if (!known || known == joiner || peers_[known].addresses == claimed.addresses) return false;
  if (links_.has_link(joiner) || claimed.addresses.empty()) return false;
  if (held_joins_.size() >= held_joins_max || held_joins_.contains(joiner)) {
    ++joins_dropped_;  // the joiner retries
    return true;
  }
  held_joins_.emplace(joiner, HeldJoin{from, std::move(message)});
  links_.dial_seed(claimed.addresses.front(),
                   [this, joiner](boost::system::error_code error, PeerRef, std::string_view) {
                     auto held = held_joins_.extract(joiner);
                     if (error) {
                       ++joins_dropped_;
                       return;
                     }
                     peer_.receive(held.mapped().from, std::move(held.mapped().message));
                     host_.after_input();
                   });
  return true;
}

void NameGuard::connected(const PeerDescriptor& peer) {
  for (const Endpoint& address : peer.addresses) std::erase(refusers_, address);
}

// A joining node gives way. A member stays unless the ring has already replaced it.
void NameGuard::rejected(const net::Rejection& rejection, bool joining) {
  if (rejection.code != wire::RejectCode::duplicate_name) return;
  if (joining) return host_.give_up(errc::name_conflict, rejection.text);
  if (is_replaced(rejection.remote))
    return host_.give_up(errc::name_conflict,
                         "another process has taken over this node's id: " + rejection.text);
  if (log_.allow()) log::error("{}: {}", links_.self().peer.name, rejection.text);
}

// One peer can be mistaken, so it takes a majority of the leaf set.
bool NameGuard::is_replaced(const Endpoint& refuser) {
  const auto refuses = [&](const Endpoint& address) {
    return std::ranges::count(refusers_, address) != 0;
  };
  if (!refuses(refuser)) refusers_.push_back(refuser);
  const auto leaves = peer_.pastry().leaf_set().all();
  const auto refusing = std::count_if(leaves.begin(), leaves.end(), [&](const pastry::Leaf& leaf) {
    return std::ranges::any_of(peers_[leaf.peer].addresses, refuses);
  });
  if (refusers_.size() > 4 * leaves.size()) refusers_.clear();  // most are no longer neighbours
  return leaves.empty() || 2 * static_cast<std::size_t>(refusing) > leaves.size();
}

void NameGuard::superseded(PeerRef by) {
  const PeerDescriptor& other = peers_[by];
  host_.give_up(errc::name_conflict,
                fmt::format("another process has taken over this node's id: it runs at {} and was "
                            "started later with the name {}. Give each peer a unique --name",
                            other.addresses.empty() ? "an unknown address"
                                                    : format_endpoint(other.addresses.front()),
                            other.name));
}

}  // namespace canopy::node
