// A model of one pool's database. It keeps its state after every commit, so that it can go back to
// any of them, as a promoted standby or a restore does.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "storage/placement/ownership.hpp"
#include "storage/placement/pools.hpp"
#include "storage/postgres/history.hpp"
#include "storage/store/memory_store.hpp"

namespace canopy::routing {

// A row of canopy.part, with the partition's log and files.
struct ModelRow {
  std::optional<postgres::Mark> end_of(std::uint64_t epoch) const {
    const auto found = epoch_ends.find(epoch);
    return found == epoch_ends.end() ? std::nullopt : std::optional(found->second);
  }
  // The new epoch also exceeds `known`, which may be one of a history that the database lacks.
  void start_epoch(std::uint64_t tenure, const placement::GatewayAddress& new_owner,
                   std::uint64_t known = 0) {
    epoch_ends[mark.epoch] = mark;
    mark.epoch = std::max(mark.epoch, known) + 1;
    mark.tenure = tenure;
    owner = new_owner;
  }

  postgres::Mark mark;
  placement::GatewayAddress owner;
  bool halted = false;
  std::uint64_t last_halt = 0;  // its epoch
  std::map<std::uint64_t, postgres::Mark> epoch_ends;
  std::map<std::uint64_t, Buffer> log;
  // A table file stands for the store as it was when the file was written.
  std::map<std::uint64_t, std::shared_ptr<const store::MemoryStore>> tables;
  // By offset. Each entry lists the table files that the store consists of, the newest last.
  std::map<std::size_t, std::vector<std::uint64_t>> manifest;
};

struct ModelTables {
  std::vector<ModelRow> rows;
  std::map<queue::QueueName, queue::Home> entries;
};

class ModelDatabase {
 public:
  struct Presence {
    placement::GatewayAddress address;
    MonoTime expires;
  };

  explicit ModelDatabase(std::uint32_t partitions) : history_(1) {
    history_.front().rows.resize(partitions);
  }

  const ModelTables& tables() const { return history_.back(); }
  // The first element is the empty database.
  const std::vector<ModelTables>& history() const { return history_; }
  std::size_t commits() const { return history_.size() - 1; }
  // The records that a commit, counted from 1, added to the logs.
  std::vector<Buffer> records_of(std::size_t commit) const {
    std::vector<Buffer> records;
    for (std::size_t index = 0; index < tables().rows.size(); ++index) {
      const ModelRow& row = history_[commit].rows[index];
      for (auto last = history_[commit - 1].rows[index].mark.last; last < row.mark.last;)
        records.push_back(row.log.at(++last));
    }
    return records;
  }
  void commit(const std::function<void(ModelTables&)>& change) {
    history_.push_back(tables());
    change(history_.back());
    committed();
  }

  // Identifies the running server; 0 while there is none.
  std::uint64_t server() const { return server_; }
  void stop() { server_ = 0; }
  // Starts another server, which has only the first `commits`.
  void promote(std::size_t commits) {
    history_.resize(commits + 1);
    gateways.clear();
    server_ = ++servers_;
  }

  std::map<placement::GatewayId, Presence> gateways;  // unlogged
  std::function<void()> committed = [] {};

 private:
  std::vector<ModelTables> history_;
  std::uint64_t servers_ = 1;
  std::uint64_t server_ = 1;
};

}  // namespace canopy::routing
