// A gateway's membership in one pool. A thread writes the log, reads who owns which partition,
// claims this gateway's share, and reconnects after errors. Thread-safe.
#pragma once

#include <future>
#include <list>
#include <set>

#include "storage/placement/pool_admission.hpp"
#include "storage/postgres/log_writer.hpp"
#include "storage/postgres/space_keeper.hpp"

namespace canopy::postgres {

struct PoolView {
  std::vector<placement::PartitionState> partitions;
  std::vector<placement::GatewayAddress> gateways;
  std::vector<placement::GatewayAddress> gateways_with_store;
  placement::Renewals renewals;
  std::string problem;             // if set, the rest may be outdated
  bool lacks_connections = false;  // the problem also stops partitions that are open
  bool has_wrong_clock = false;    // the problem is this gateway's, and other owners work
  std::string warning;             // a risk in the server's settings
  std::string warning_remedy;
};

class Pool {
 public:
  struct Events {
    // Called on the pool's thread, four times a second.
    std::function<void(const PoolView& view)> updated;
    // Called on a thread of its own. It serves the partition while the ownership is serving, and
    // the partition is released when it returns.
    std::function<void(const std::shared_ptr<PartitionOwnership>& ownership)> serve;
    // Called on the pool's thread. Nothing is written to the database until it has returned true.
    std::function<bool(const placement::Renewals& users)> may_join;
  };

  Pool(PoolOptions options, PoolCounters& counters, Events events);
  // Waits up to five seconds for the handover.
  ~Pool();

  // Starts to hand all partitions over.
  void leave();
  void set_zone(const std::string& zone);
  // Partitions are rebalanced only to gateways that calls can be forwarded to.
  void set_reachable(std::set<placement::GatewayId> gateways);
  // The size of each partition's files. Throws Error.
  std::map<std::uint32_t, std::uint64_t> stored_bytes();

 private:
  void run();
  void connect();
  void examine(Connection& connection);
  void wait_for_admission();
  void poll();
  std::vector<placement::GatewayAddress> exchange_presence();
  void read_partitions();
  void report();
  void update_warning();
  void fail(const Error& error);
  void wake();
  void wait_until(MonoTime time);

  const PoolOptions options_;
  PoolCounters& counters_;
  const Events events_;
  Database database_;
  SpaceKeeper space_keeper_{options_.name, database_};
  std::atomic<bool> leaving_ = false;

  std::mutex mutex_;
  std::condition_variable woken_;
  bool awake_ = false;
  std::string zone_;
  std::set<placement::GatewayId> reachable_;

  // Of the pool's thread.
  std::unique_ptr<Connection> connection_;
  Auditor auditor_{options_.name};
  LogWriter writer_;
  placement::Ownership ownership_;
  PoolView view_;
  bool clock_is_right_ = true;
  bool admitted_ = false;
  std::list<std::future<void>> servers_;

  std::future<void> thread_;
};

}  // namespace canopy::postgres
