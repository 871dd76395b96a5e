#include "storage/queue/state/name_search.hpp"

#include <utility>

#include <fmt/format.h>

#include "storage/queue/format/keys.hpp"
#include "storage/queue/format/transaction.hpp"

namespace canopy::queue {

std::vector<QueueName> find_queues_named(const store::Reader& reader, const std::string& name,
                                         std::string_view account) {
  constexpr int locations_max = 256;
  std::string from = keys::of(keys::name).append(account);
  const std::string end = keys::after(from);
  std::vector<QueueName> found;
  for (int i = 0; i < locations_max; ++i) {
    const auto cursor = reader.range(from, end);
    check(*cursor);
    if (!cursor->valid()) break;
    QueueName candidate = keys::queue_name_of(cursor->key());
    candidate.name = name;
    from = keys::after(keys::of_name_prefix(candidate.account, candidate.region, ""));
    if (!is_hidden(candidate) && read(reader, keys::of(keys::name, candidate)))
      found.push_back(std::move(candidate));
  }
  return found;
}

std::string describe_other_locations(const store::Reader& reader, const QueueName& missing) {
  constexpr std::size_t listed_max = 4;
  std::vector<std::string> locations;
  for (const QueueName& other : find_queues_named(reader, missing.name, {}))
    if (other != missing && locations.size() < listed_max)
      locations.push_back(fmt::format("region {} of account {}", other.region, other.account));
  if (locations.empty()) return {};
  return fmt::format("the queue {} does not exist in region {} of account {}, but it exists in {}",
                     missing.name, missing.region, missing.account, fmt::join(locations, " and "));
}

}  // namespace canopy::queue
