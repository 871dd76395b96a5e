// Knows which partitions there are and where a queue name belongs. Its answers are hints, which
// the partitions confirm or correct; only reserve() is binding.
#pragma once

#include "storage/dispatch/dispatcher.hpp"

namespace canopy::routing {

// An empty value means that the name has no home. Errors that are not_executed are retried.
using Lookup = boost::system::result<std::optional<Home>, queue::Error>;
using Found = std::function<void(Lookup)>;

class Directory {
 public:
  virtual ~Directory() = default;

  virtual const placement::Pools& pools() const = 0;
  // Every partition that may hold queues.
  std::vector<PartitionId> partitions() const;
  bool is_removed(const PartitionId& partition) const;
  // Gives the error for a name that has no home.
  virtual PartitionId fallback(const QueueName& name) const = 0;

  virtual void find(const QueueName& name, Found found) = 0;
  // Where to create the queue. Concurrent callers get the same answer.
  virtual void reserve(const QueueName& name, const placement::Penalties& penalties,
                       Found found) = 0;
  // A partition has confirmed this home.
  virtual void record(const QueueName& name, const Home& home) = 0;

  // The last known queues of a partition, for listings while it is away; null if unknown.
  virtual const std::map<QueueName, op::NameInfo>* known_queues(
      const PartitionId& partition) const = 0;
  // Names in this gateway's embedded store that also exist elsewhere.
  virtual std::set<QueueName> twins() const = 0;
  // The pool that had this queue until its store was replaced, if the queue has not come back.
  virtual std::optional<std::string> lost_in(const QueueName& /*name*/) const { return {}; }
};

// Asks those of the partitions that are available. Of twins it finds the oldest.
void search(Dispatcher& dispatcher, std::vector<PartitionId> partitions, const QueueName& name,
            const Found& found);

using Listing = boost::system::result<op::NamePage, queue::Error>;
// Reads all pages.
void list_names(Dispatcher& dispatcher, const PartitionId& partition,
                std::function<void(Listing)> done, op::NamePage so_far = {});

std::optional<Home> redirect_of(const Outcome& outcome);

}  // namespace canopy::routing
