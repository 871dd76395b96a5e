// Versions of what gateways send to each other and store in shared partitions. A field that is
// appended to a struct needs no version, because older readers skip it. A new kind of action,
// partition operation or command does. A gateway writes only the kinds that all gateways can read
// (storage/placement/format_agreement.hpp).
//
//   1  release 8ee1399, whose gateways publish no version
//   2  op::Conclude, and the epochs of durable groups in the positions of bridges
#pragma once

#include <cstdint>

namespace canopy::queue {

struct Action;
struct Command;

using FormatVersion = std::uint32_t;
inline constexpr FormatVersion oldest_format = 1;
inline constexpr FormatVersion current_format = 2;

// The first version that can read it.
FormatVersion format_of(const Action& action);
FormatVersion format_of(const Command& command);

}  // namespace canopy::queue
