#include "storage/dispatch/directory.hpp"

#include "storage/queue/format/definition.hpp"

namespace canopy::routing {

std::vector<PartitionId> Directory::partitions() const {
  std::vector<PartitionId> all;
  for (const auto& [name, pool] : pools().by_name)
    for (std::uint32_t index = 0; index < pool.partitions && !pool.removed; ++index)
      all.push_back({name, index});
  return all;
}

bool Directory::is_removed(const PartitionId& partition) const {
  const auto found = pools().by_name.find(partition.pool);
  if (found == pools().by_name.end() || partition.pool == placement::first_pool) return false;
  return found->second.removed || partition.index >= found->second.partitions;
}

std::optional<Home> redirect_of(const Outcome& outcome) {
  if (outcome || outcome.error().redirect.empty()) return std::nullopt;
  return queue::unpack<Home>(queue::buffer_from(outcome.error().redirect));
}

void search(Dispatcher& dispatcher, std::vector<PartitionId> partitions, const QueueName& name,
            Found found) {
  std::erase_if(partitions,
                [&](const PartitionId& partition) { return !dispatcher.is_available(partition); });
  dispatcher.send_to_all(
      partitions, operation(name, op::Describe{}),
      [partitions, found = std::move(found)](const std::vector<Outcome>& outcomes) {
        std::optional<Home> oldest;
        std::optional<queue::Error> doubt;
        queue::Millis created = 0;
        for (std::size_t i = 0; i < outcomes.size(); ++i) {
          const auto definition =
              queue::decode_definition(op::result<std::string>(outcomes[i]).value_or(""));
          if (definition && (!oldest || definition->created < created)) {
            oldest = Home{partitions[i], definition->cluster.generation};
            created = definition->created;
          } else if (failed_with(outcomes[i], ErrorCode::service_unavailable) &&
                     !redirect_of(outcomes[i])) {
            doubt = outcomes[i].error();
          }
        }
        found(doubt && !oldest ? Lookup(*doubt) : Lookup(oldest));
      });
}

void list_names(Dispatcher& dispatcher, const PartitionId& partition,
                std::function<void(Listing)> done, op::NamePage so_far) {
  const RequestPtr request =
      operation(so_far.names.empty() ? QueueName() : so_far.names.back().name, op::ListNames{});
  dispatcher.send(partition, request,
                  [&dispatcher, partition, done = std::move(done),
                   all = std::move(so_far)](const Outcome& outcome) mutable {
                    const auto page = op::result<op::NamePage>(outcome);
                    if (!page) return done(outcome.error());
                    all.names.insert(all.names.end(), page->names.begin(), page->names.end());
                    all.has_arrivals |= page->has_arrivals;
                    all.has_exports |= page->has_exports;
                    if (page->more)
                      return list_names(dispatcher, partition, std::move(done), std::move(all));
                    done(std::move(all));
                  });
}

}  // namespace canopy::routing
