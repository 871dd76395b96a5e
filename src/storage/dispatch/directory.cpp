#include "storage/dispatch/directory.hpp"

#include <algorithm>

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

namespace {

constexpr unsigned search_rounds_max = 8;

struct Findings {
  std::optional<Home> oldest;
  std::optional<queue::Error> doubt;
  // The partition with the newest redirect to one of the others, and that redirect's generation.
  std::optional<Home> last_left;
};

Findings findings_of(const std::vector<PartitionId>& partitions,
                     const std::vector<Outcome>& outcomes) {
  Findings findings;
  queue::Millis created = 0;
  for (std::size_t i = 0; i < outcomes.size(); ++i) {
    const auto definition =
        queue::decode_definition(op::result<std::string>(outcomes[i]).value_or(""));
    if (definition && (!findings.oldest || definition->created < created)) {
      findings.oldest = Home{partitions[i], definition->cluster.generation};
      created = definition->created;
    } else if (const auto redirect = redirect_of(outcomes[i])) {
      if (std::ranges::count(partitions, redirect->partition) > 0 &&
          (!findings.last_left || findings.last_left->generation < redirect->generation))
        findings.last_left = Home{partitions[i], redirect->generation};
    } else if (failed_with(outcomes[i], ErrorCode::service_unavailable)) {
      findings.doubt = outcomes[i].error();
    }
  }
  return findings;
}

// A redirect to a partition without the queue does not prove that the queue was deleted. It may
// have moved during the search, or a failover may have undone the move while the old owner still
// answers from memory. Resolve is logged, so its success proves that the owner's state is that of
// the database. The queue is absent if the next round ends at the same redirect.
void search_round(Dispatcher& dispatcher, const std::vector<PartitionId>& partitions,
                  const QueueName& name, const Found& found, unsigned round,
                  std::optional<std::uint64_t> confirmed) {
  dispatcher.send_to_all(
      partitions, operation(name, op::Describe{}),
      [=, &dispatcher](const std::vector<Outcome>& outcomes) {
        const Findings findings = findings_of(partitions, outcomes);
        if (findings.doubt && !findings.oldest) return found(*findings.doubt);
        if (findings.oldest || !findings.last_left || findings.last_left->generation == confirmed)
          return found(findings.oldest);
        if (round == search_rounds_max)
          return found(queue::unavailable_because("the queue keeps moving"));
        const Home left = *findings.last_left;
        dispatcher.send(left.partition, operation(name, op::Resolve{}),
                        [=, &dispatcher](const Outcome& committed) {
                          if (!committed) return found(committed.error());
                          search_round(dispatcher, partitions, name, found, round + 1,
                                       left.generation);
                        });
      });
}

}  // namespace

void search(Dispatcher& dispatcher, std::vector<PartitionId> partitions, const QueueName& name,
            const Found& found) {
  std::erase_if(partitions,
                [&](const PartitionId& partition) { return !dispatcher.is_available(partition); });
  search_round(dispatcher, partitions, name, found, 1, std::nullopt);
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
