// Spreads the actions on a queue over its shards and merges their results. Sends rotate, or follow
// the message group of a FIFO queue. Receives try each shard, and a long poll then watches them
// all.
#pragma once

#include "storage/dispatch/shard_layouts.hpp"
#include "storage/queue/api/limits.hpp"

namespace canopy::routing {

class Shards {
 public:
  Shards(Loop& loop, Dispatcher& dispatcher, Directory& directory, Locator& locator,
         const queue::Limits& limits)
      : dispatcher_(dispatcher),
        locator_(locator),
        limits_(limits),
        layouts_(loop, dispatcher, directory, locator) {}

  // The action must name the queue.
  void send(const RequestPtr& request, Reply reply);
  // Returns a reply that first brings the queue's shards up to date.
  Reply after_mirroring(const QueueName& name, Reply reply);
  void cancel(const gateway::Call* client);
  void give_back(const QueueName& name, std::vector<std::string> handles);

 private:
  struct Spreader;

  void spread(const RequestPtr& request, ShardLayout& layout, const Reply& reply);
  void to_shard(Request request, std::uint64_t shard, Reply reply);
  void to_shards(const Request& request, std::uint64_t first, std::uint64_t end,
                 std::function<void(std::vector<Outcome>)> done);
  void sweep(const RequestPtr& request, std::uint64_t next, std::uint64_t left, std::uint64_t count,
             const Reply& reply);
  void watch(Request request, std::uint64_t count, const Reply& reply);

  Dispatcher& dispatcher_;
  Locator& locator_;
  const queue::Limits limits_;
  ShardLayouts layouts_;
  std::map<const gateway::Call*, std::shared_ptr<Cancellation>> watches_;
};

}  // namespace canopy::routing
