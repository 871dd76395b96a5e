// Actions that concern every partition: each answers for itself, and the answers are merged.
#pragma once

#include "storage/dispatch/directory.hpp"

namespace canopy::routing {

bool is_listing(const queue::Action& action);

// `page_max` is the size of a page of queues if the caller gives none.
void send_listing(Dispatcher& dispatcher, const Directory& directory, std::uint32_t page_max,
                  const RequestPtr& request, Reply reply);

// The partitions that a listing has to ask. Absent gateways of a ring are left out.
std::vector<PartitionId> listed_partitions(const Dispatcher& dispatcher,
                                           const Directory& directory);

}  // namespace canopy::routing
