// What postgres::Pool, LogWriter and Auditor do in SQL, on the model's database. The decisions are
// made by the real placement::Ownership and storage/postgres/history.hpp.
#pragma once

#include <set>

#include "gateway/cluster/model_connection.hpp"
#include "gateway/cluster/model_partition.hpp"
#include "storage/postgres/pool.hpp"

namespace canopy::routing {

// Tests turn these off, to show that the simulation notices.
struct Safeguards {
  bool checks_for_loss = true;
  bool checks_files = true;
  bool checks_server = true;
};

class ModelPool {
 public:
  struct Events {
    std::function<void(const postgres::PoolView&)> updated;
    std::function<std::set<placement::GatewayId>()> reachable;
    std::function<void(std::uint32_t index, const std::shared_ptr<ModelPartition>&)> opened;
    std::function<void(std::uint32_t index)> closed;
  };

  ModelPool(ModelWorld& world, Loop& loop, placement::GatewayAddress self, Safeguards safeguards,
            Events events);

  ModelConnection connection;
  std::set<std::uint32_t> reported_losses;
  std::vector<std::string> damage;  // why partitions did not open

 private:
  using Rows = std::vector<ModelRow>;
  struct PartitionOwnership {
    std::shared_ptr<ModelPartition> partition;
    std::uint64_t server = 0;  // on which it was claimed
    bool file_change_made = false;
  };

  // Runs a statement, and then `done` and the next one. After a failure, all ownerships are in
  // doubt.
  void run(Loop::Task statement, Loop::Task done);
  void wake();
  void next();

  // Returns false if a partition must be halted first.
  bool audit(const Rows& rows);
  void poll();
  void polled(const Rows& rows,
              const std::map<placement::GatewayId, ModelDatabase::Presence>& live);
  void claim(const std::vector<placement::PartitionState>& seen);
  void resolve_doubts();
  void recover(std::uint32_t index, const ModelRow& row, std::uint64_t server);
  void claim_again();
  void halt(std::uint32_t index);
  void release(std::uint32_t index);
  void end_ownership(std::uint32_t index);
  bool change_file();
  bool append();
  void confirm(std::uint32_t index, const postgres::Mark& row, MonoTime sent);

  ModelWorld& world_;
  Loop& loop_;
  const placement::GatewayAddress self_;
  const Safeguards safeguards_;
  const Events events_;
  placement::Ownership ownership_{self_.id};
  postgres::PoolView view_;
  std::map<std::uint32_t, PartitionOwnership> ownerships_;
  std::map<std::uint32_t, postgres::Witness> witnesses_;
  std::set<std::uint32_t> to_halt_;
  struct Release {
    postgres::Mark proven;
    placement::GatewayAddress next_owner;
  };
  std::map<std::uint32_t, Release> to_release_;
  std::vector<placement::PartitionState> to_claim_;
  bool busy_ = false;
  bool in_doubt_ = false;
  bool audited_ = false;  // since the doubt arose
  MonoTime next_poll_;
  MonoTime next_renewal_;
};

}  // namespace canopy::routing
