#include "storage/queue/api/actions.hpp"

namespace canopy::queue {

CANOPY_DEFINE_SPECIAL_MEMBERS(Action);
CANOPY_DEFINE_SPECIAL_MEMBERS(Result);

}  // namespace canopy::queue
