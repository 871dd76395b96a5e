// Finds the queues that share a name across accounts and regions.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "storage/queue/api/actions.hpp"
#include "storage/store/key_value_store.hpp"

namespace canopy::queue {

// Searches one account, or all if `account` is empty. The cost is one seek and one lookup for each
// pair of account and region, and the search ends after 256 pairs.
std::vector<QueueName> find_queues_named(const store::Reader& reader, const std::string& name,
                                         std::string_view account);

// Tells an operator where else a queue of this name exists. Empty if it exists nowhere.
std::string describe_other_locations(const store::Reader& reader, const QueueName& missing);

}  // namespace canopy::queue
