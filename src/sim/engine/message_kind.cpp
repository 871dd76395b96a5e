#include "sim/engine/message_kind.hpp"

namespace canopy::sim {

std::size_t kind_of(const wire::Message& message) noexcept {
  if (const auto* routed = get_if<wire::Routed>(&message); routed != nullptr && routed->body) {
    return wire::Message::alternative_count + routed->body->index();
  }
  return message.index();
}

}  // namespace canopy::sim
