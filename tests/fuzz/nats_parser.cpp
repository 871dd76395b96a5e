// What may arrive at the --nats port, and the way of a header block to a subscriber.
#include <cstdint>
#include <string>
#include <string_view>

#include "base/assert.hpp"
#include "clients/nats/envelope.hpp"
#include "clients/nats/parser.hpp"

using namespace canopy::clients::nats;

namespace {

constexpr std::size_t fuzzed_payload_max = 2048;

void check_publication(const Command& command) {
  CANOPY_ASSERT(is_argument(command.subject));
  CANOPY_ASSERT(command.header_block.size() + command.payload.size() <= fuzzed_payload_max);
  const Envelope sent{command.reply, {}, command.header_block, command.payload};
  canopy::Headers headers;
  const std::string_view payload = pack(sent, headers);
  std::string block;
  CANOPY_ASSERT(unpack(headers, payload, block) == sent);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size == 0) return 0;
  std::string_view input(reinterpret_cast<const char*>(data + 1), size - 1);
  for (;;) {
    const Parsed parsed = parse_command(input, fuzzed_payload_max);
    // A part of the input gives the same result, or none yet. The copy ends where the part does.
    const std::string part(input.substr(0, (parsed.size + 2) * data[0] / 255));
    const Parsed early = parse_command(part, fuzzed_payload_max);
    CANOPY_ASSERT(early.status == ParseStatus::incomplete || early.status == parsed.status);
    if (parsed.status != ParseStatus::complete) return 0;
    CANOPY_ASSERT(parsed.size != 0 && parsed.size <= input.size());
    CANOPY_ASSERT((early.status == ParseStatus::complete) == (part.size() >= parsed.size));
    CANOPY_ASSERT(early.status != ParseStatus::complete || early.command == parsed.command);
    if (parsed.command.operation == Operation::publish) check_publication(parsed.command);
    input.remove_prefix(parsed.size);
  }
}
