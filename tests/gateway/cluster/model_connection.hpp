// A gateway's connection to the model's database. It runs one statement at a time. A statement may
// fail before or after it takes effect, and may take effect long after it has failed.
#pragma once

#include "base/random.hpp"
#include "gateway/cluster/model_database.hpp"
#include "storage/dispatch/virtual_time.hpp"

namespace canopy::routing {

// What the gateways of a simulation share.
struct ModelWorld {
  ModelWorld(std::uint64_t seed, std::uint32_t partitions) : random(seed), database(partitions) {}

  Duration up_to(Duration time_max) {
    return Duration(random.below(static_cast<std::uint64_t>(time_max.count())) + 1);
  }

  Random random;
  VirtualTime time;
  ModelDatabase database;
  double loss_rate = 0;  // of frames and statements
};

class ModelConnection {
 public:
  ModelConnection(ModelWorld& world, Loop& loop) : world_(world), loop_(loop) {}

  // `statement` runs at the server. `done` runs on the loop, with whether the statement succeeded.
  void run(Loop::Task statement, const std::function<void(bool)>& done) {
    using namespace std::chrono_literals;
    if (server_ == 0) server_ = world_.database.server();
    const bool sent = !is_cut && server_ != 0;
    const bool lost = world_.random.chance(world_.loss_rate / 4);
    const auto executed = std::make_shared<bool>(false);
    const Duration way = world_.up_to(2ms);
    if (sent && (!lost || world_.random.chance(0.5)))
      world_.time.after(
          lost && world_.random.chance(0.5) ? world_.up_to(3s) : way,
          [&database = world_.database, server = server_, executed, run = std::move(statement)] {
            *executed = database.server() == server;
            if (*executed) run();
          });
    // The commit is confirmed only if its server outlives it by a moment.
    world_.time.after(way + world_.up_to(2ms), [=, this] {
      const bool succeeded = *executed && !lost && !is_cut && world_.database.server() == server_;
      if (!succeeded) server_ = 0;
      loop_.post([done, succeeded] { done(succeeded); });
    });
  }

  bool is_cut = false;

 private:
  ModelWorld& world_;
  Loop& loop_;
  std::uint64_t server_ = 0;  // 0: not connected
};

}  // namespace canopy::routing
