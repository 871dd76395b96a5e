// One ownership of a partition in the model: the real queue host, on a log and files in the model's
// database. As in postgres::PartitionStore, the owner reads the list of files only when it opens
// them, and a flush or compaction takes several commits.
#pragma once

#include <deque>

#include "gateway/cluster/model_database.hpp"
#include "storage/dispatch/loop.hpp"
#include "storage/partition/queue_host.hpp"

namespace canopy::routing {

class ModelPartition final : public gateway::Service,
                             public std::enable_shared_from_this<ModelPartition> {
 public:
  struct FileChange {
    std::function<void(ModelRow&)> apply;
    Loop::Task done = [] {};
  };

  // `row` is as the claim left it. `wake_writer` is called when there is something to commit.
  ModelPartition(Loop& loop, const ModelRow& row, Loop::Task wake_writer);

  // Throws store::Damage.
  void open(const ModelRow& row);

  void call(queue::Caller caller, queue::Action action,
            std::shared_ptr<gateway::Call> call) override;
  void cancelled(const std::shared_ptr<gateway::Call>& call) override;
  void give_back(queue::QueueName queue, std::vector<std::string> handles) override;

  // --- For the pool ---

  // The database has confirmed this row.
  void confirm(const postgres::Mark& row);
  // Refuses the calls that wait.
  void close();

  postgres::Mark proven;
  std::uint64_t files_beat = 0;
  MonoTime lease_end;
  std::deque<Buffer> unwritten;
  std::deque<FileChange> file_changes;
  // Called for each send that the partition acknowledges.
  std::function<void(const queue::SendEntry&)> acknowledged;

 private:
  class Log;
  class Store;

  WallTime wall_now() const;
  void turn_soon();
  void turn();

  Loop& loop_;
  const Loop::Task wake_writer_;
  node::QueueHost host_;
  std::vector<gateway::Ask> asks_;
  MonoTime next_turn_ = never;
  bool closed_ = false;
};

}  // namespace canopy::routing
