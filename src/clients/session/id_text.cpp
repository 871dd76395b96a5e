#include "clients/session/id_text.hpp"

#include <fmt/format.h>

#include "base/base64.hpp"
#include "base/options/option_value.hpp"

namespace canopy::clients {

std::string format_id(const MessageId& id) {
  return fmt::format("{}-{}-{}", id.publisher.to_hex(), id.incarnation, id.sequence);
}

std::string format_position(const StreamPosition& position, std::string_view cursor) {
  return fmt::format("{}-{}{}{}", position.epoch, position.sequence, cursor.empty() ? "" : ".",
                     to_base64url(cursor));
}

std::optional<StreamPosition> parse_position(std::string_view text) {
  const std::size_t dash = text.find('-');
  if (dash == std::string_view::npos) return std::nullopt;
  const auto epoch = OptionValue<std::uint64_t>::parse(text.substr(0, dash));
  const auto sequence = OptionValue<std::uint64_t>::parse(text.substr(dash + 1));
  if (!epoch || !sequence) return std::nullopt;
  return StreamPosition{*epoch, *sequence};
}

std::optional<MessageId> parse_id(std::string_view text) {
  const std::size_t dash = text.find('-');
  const auto publisher = Key::from_hex(text.substr(0, dash));
  const auto rest = parse_position(text.substr(dash + 1));
  if (!publisher || !rest) return std::nullopt;
  return MessageId{*publisher, rest->epoch, rest->sequence};
}

}  // namespace canopy::clients
