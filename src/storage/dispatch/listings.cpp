#include "storage/dispatch/listings.hpp"

#include "storage/queue/api/shard_name.hpp"
#include "storage/queue/handlers/administration.hpp"
#include "storage/queue/handlers/survey.hpp"

namespace canopy::routing {

namespace {

std::set<QueueName> absent_queues(const Dispatcher& dispatcher, const Directory& directory,
                                  const queue::ListQueues& list) {
  std::set<QueueName> names;
  const auto after = queue::name_before(list.next_token);
  for (const PartitionId& partition : directory.partitions()) {
    const auto* known = directory.known_queues(partition);
    if (known == nullptr || !after || dispatcher.is_available(partition)) continue;
    for (const auto& [name, info] : *known)
      if (name.account == list.account && name.region == list.region &&
          name.name.starts_with(list.prefix) && name.name > *after && !queue::is_shard(name))
        names.insert(name);
  }
  return names;
}

Outcome merge_pages(const queue::ListQueues& list, std::uint32_t page_max,
                    std::set<QueueName> names, const std::vector<Outcome>& outcomes) {
  const std::size_t size_max = list.results_max.value_or(page_max);
  bool more = false;
  queue::Attributes counts;
  for (const Outcome& outcome : outcomes) {
    const auto& page = get<queue::ListQueuesResult>(*outcome);
    counts.insert(page.counts.begin(), page.counts.end());
    // Of two queues with one name, only the locator knows which one this gateway serves.
    for (const QueueName& name : page.queues)
      if (!names.insert(name).second) counts.erase(name.name);
    more |= !page.next_token.empty();
  }
  queue::ListQueuesResult merged{{names.begin(), names.end()}, {}};
  merged.queues.resize(std::min(names.size(), size_max));
  for (const QueueName& name : merged.queues) merged.counts.insert(counts.extract(name.name));
  if (list.results_max && (more || names.size() > size_max))
    merged.next_token = queue::token_after(merged.queues.back().name);
  return merged;
}

template <class Result, class Item>
Outcome concatenate(std::vector<Item> Result::*items, const std::vector<Outcome>& outcomes) {
  Result merged;
  for (const Outcome& outcome : outcomes)
    for (const Item& item : get<Result>(*outcome).*items) (merged.*items).push_back(item);
  return merged;
}

}  // namespace

bool is_listing(const queue::Action& action) {
  if (const auto* call = get_if<queue::ExtensionCall>(&action)) return call->queue.name.empty();
  return holds_alternative<queue::ListQueues>(action) ||
         holds_alternative<queue::ListBridges>(action);
}

std::vector<PartitionId> listed_partitions(const Dispatcher& dispatcher,
                                           const Directory& directory) {
  std::vector<PartitionId> partitions = directory.partitions();
  std::erase_if(partitions, [&](const PartitionId& partition) {
    return directory.known_queues(partition) != nullptr && !dispatcher.is_available(partition) &&
           partition != directory.fallback({});
  });
  return partitions;
}

void send_listing(Dispatcher& dispatcher, const Directory& directory, std::uint32_t page_max,
                  const RequestPtr& request, Reply reply) {
  const auto* list = get_if<queue::ListQueues>(&request->action);
  std::vector<PartitionId> partitions = listed_partitions(dispatcher, directory);
  // Monitoring goes on for the other queues while a pool is away.
  if (const auto* call = get_if<queue::ExtensionCall>(&request->action);
      call != nullptr && call->extension == queue::survey_extension) {
    const auto is_away = [&](const PartitionId& id) { return !dispatcher.is_available(id); };
    if (!std::ranges::all_of(partitions, is_away)) std::erase_if(partitions, is_away);
  }
  dispatcher.send_to_all(
      partitions, request,
      [request, list, page_max, reply = std::move(reply),
       absent = list != nullptr ? absent_queues(dispatcher, directory, *list)
                                : std::set<QueueName>()](const std::vector<Outcome>& outcomes) {
        if (const Outcome* failure = first_failure(outcomes)) return reply(*failure);
        if (list != nullptr) return reply(merge_pages(*list, page_max, absent, outcomes));
        if (holds_alternative<queue::ListBridges>(request->action))
          return reply(concatenate(&queue::ListBridgesResult::bridges, outcomes));
        reply(concatenate(&queue::ExtensionResult::bodies, outcomes));
      });
}

}  // namespace canopy::routing
