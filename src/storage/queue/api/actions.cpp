#include "storage/queue/api/actions.hpp"

namespace canopy::queue {

CANOPY_DEFINE_SPECIAL_MEMBERS(Action);  // NOLINT(bugprone-copy-constructor-init)
CANOPY_DEFINE_SPECIAL_MEMBERS(Result);  // NOLINT(bugprone-copy-constructor-init)

}  // namespace canopy::queue
