// A small dense number for the type of a message (of a routed one, that of its
// body), to count and trace by.
#pragma once

#include <cstddef>
#include <string_view>
#include <variant>

#include "overlay/wire/message.hpp"

namespace canopy::sim {

inline constexpr std::size_t message_kinds =
    wire::Message::alternative_count + wire::RoutedBody::alternative_count;

std::size_t kind_of(const wire::Message& message) noexcept;

}  // namespace canopy::sim
