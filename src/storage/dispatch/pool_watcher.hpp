// Passes what one pool's tables say on to routing: who owns the partitions, and which gateways may
// be contacted. No I/O.
//
// A gateway is contacted only after its row in canopy.gateway has been seen to change. A copy of a
// database has the rows and the secret of the original's gateways, but they never renew them there.
#pragma once

#include "storage/dispatch/dispatcher.hpp"
#include "storage/postgres/pool.hpp"

namespace canopy::routing {

class PoolWatcher {
 public:
  PoolWatcher(Loop& loop, placement::Channel& channel, Dispatcher& dispatcher, std::string pool)
      : loop_(loop), channel_(channel), dispatcher_(dispatcher), pool_(std::move(pool)) {}

  void update(const postgres::PoolView& view);
  // The listed gateways that have proved to use this very database.
  const std::set<GatewayId>& alive() const { return alive_; }

 private:
  void note_renewals(const std::map<GatewayId, std::uint64_t>& renewals);

  Loop& loop_;
  placement::Channel& channel_;
  Dispatcher& dispatcher_;
  const std::string pool_;
  std::map<GatewayId, std::uint64_t> renewals_;
  std::set<GatewayId> alive_;
};

}  // namespace canopy::routing
