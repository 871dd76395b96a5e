// Keeps this gateway connected to every pool in the catalogue.
#pragma once

#include <mutex>

#include "storage/dispatch/pool_watcher.hpp"

namespace canopy::routing {

class PoolSet {
 public:
  // See postgres::Pool::Events::serve.
  using Serve =
      std::function<void(const PartitionId&, const std::shared_ptr<postgres::PartitionOwnership>&)>;
  struct Member {
    std::shared_ptr<postgres::Pool> pool;  // must not be destroyed on the loop
    std::string uuid;
    postgres::PoolView view;
    std::shared_ptr<PoolWatcher> watcher;
  };
  using Members = std::map<std::string, Member>;

  // `first` describes the first pool. The others differ in name, URL and UUID.
  PoolSet(Loop& loop, Forwarder& forwarder, Dispatcher& dispatcher, postgres::PoolOptions first,
          Serve serve)
      : loop_(loop),
        forwarder_(forwarder),
        dispatcher_(dispatcher),
        first_(std::move(first)),
        serve_(std::move(serve)) {}

  void follow(const placement::Pools& pools);
  const Members& members() const { return members_; }
  // Hands the partitions over. From another thread, while the loop runs.
  void close();

  // Thread-safe.
  const postgres::PoolOptions& first() const { return first_; }
  const postgres::PoolCounters& counters() const { return counters_; }

 private:
  void connect(const std::string& name, const placement::PoolInfo& info);
  void updated(const std::string& name, const postgres::PoolView& view);

  Loop& loop_;
  Forwarder& forwarder_;
  Dispatcher& dispatcher_;
  const postgres::PoolOptions first_;
  const Serve serve_;
  postgres::PoolCounters counters_;
  std::mutex mutex_;
  std::optional<std::set<GatewayId>> alive_in_first_;  // guarded by the mutex
  Members members_;
  std::vector<std::future<void>> closing_;
  bool closed_ = false;
};

}  // namespace canopy::routing
