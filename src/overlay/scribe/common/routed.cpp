#include "overlay/scribe/common/routed.hpp"

#include <type_traits>

#include "overlay/scribe/common/group_name.hpp"

namespace canopy::scribe {

namespace {

template <class Body>
constexpr bool names_group = requires(const Body& body) {
  body.group;
};

// Numbers are the origin's own: nobody uses up another's.
template <class Body>
bool fit_to_pass(const Body& message, const PeerTable& peers, std::size_t body_max) {
  return message.body.size() <= body_max && message.origin &&
         message.id.publisher == peers.id(message.origin);
}

}  // namespace

std::optional<Id> group_of(const wire::RoutedBody& body) {
  return visit(
      [](const auto& message) -> std::optional<Id> {
        using Body = std::decay_t<decltype(message)>;
        if constexpr (std::is_same_v<Body, wire::GroupCreate>) {
          return message.state.group;
        } else if constexpr (names_group<Body>) {
          return message.group;
        } else {
          return std::nullopt;
        }
      },
      body);
}

bool consistent(const wire::Routed& message, const PeerTable& peers, unsigned id_bits,
                std::size_t body_max) {
  if (group_of(*message.body) != message.key) return false;
  if (const auto* join = get_if<wire::GroupJoin>(message.body.get())) {
    return names(join->name, join->group, id_bits);
  }
  if (const auto* create = get_if<wire::GroupCreate>(message.body.get())) {
    return names(create->state.name, create->state.group, id_bits);
  }
  if (const auto* change = get_if<wire::GroupChange>(message.body.get())) {
    return names(change->name, change->group, id_bits);
  }
  if (const auto* publish = get_if<wire::Publish>(message.body.get())) {
    return publish->omitted == 0 && fit_to_pass(*publish, peers, body_max);
  }
  if (const auto* anycast = get_if<wire::Anycast>(message.body.get())) {
    return fit_to_pass(*anycast, peers, body_max);
  }
  return true;
}

}  // namespace canopy::scribe
