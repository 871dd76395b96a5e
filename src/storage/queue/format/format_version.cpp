#include "storage/queue/format/format_version.hpp"

#include <algorithm>
#include <array>

#include "storage/queue/format/command.hpp"
#include "storage/queue/format/partition_ops.hpp"

namespace canopy::queue {

namespace {

// The number of kinds that each version knows, from the oldest on. Released columns never change.
using KindCounts = std::array<std::size_t, current_format>;
constexpr KindCounts action_kinds{32, 32};
constexpr KindCounts result_kinds{17, 17};  // a new one may answer only a new kind of action
constexpr KindCounts operation_kinds{21, 22};
constexpr KindCounts command_kinds{25, 25};

static_assert(action_kinds.back() == Action::alternative_count &&
                  result_kinds.back() == Result::alternative_count &&
                  operation_kinds.back() == op::Any::alternative_count &&
                  command_kinds.back() == CommandBody::alternative_count,
              "a new kind needs a format version that has not been released");

FormatVersion first_to_know(const KindCounts& counts, std::uint64_t kind) {
  return oldest_format +
         static_cast<FormatVersion>(std::ranges::upper_bound(counts, kind) - counts.begin());
}

FormatVersion format_of_operation(const Buffer& packed) {
  return first_to_know(operation_kinds, ByteReader(packed.view()).varint());
}

}  // namespace

FormatVersion format_of(const Action& action) {
  const auto* call = get_if<ExtensionCall>(&action);
  if (call != nullptr && call->extension == op::extension) return format_of_operation(call->body);
  return first_to_know(action_kinds, action.index());
}

FormatVersion format_of(const Command& command) {
  if (const auto* logged = get_if<command::PartitionOp>(&command.body))
    return format_of_operation(logged->operation);
  return first_to_know(command_kinds, command.body.index());
}

}  // namespace canopy::queue
