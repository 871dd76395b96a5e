// The queue service of this peer: a queue host on a thread of its own, the
// storage loop's, with a log and a store on disk or in memory.
//
// Callers hand their requests over through a bounded mailbox. The loop takes all
// that is there at once, and is woken only when it sleeps, so that many requests
// cost one wake-up; answers go out as the outcomes of a batch, one after the
// other. What finds no room is refused as service_unavailable, and counted.
// Thread-safe, but for constructor and destructor; nobody calls during those.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "storage/partition/partition_clock.hpp"
#include "storage/partition/queue_host.hpp"
#include "storage/partition/service.hpp"
#include "storage/store/memory_store.hpp"
#include "storage/store/owner.hpp"

namespace canopy::node {

struct QueueServiceOptions {
  std::string directory;  // with the log and the store; empty: in memory
  store::Owner owner;     // of the directory
  std::uint64_t memory_bytes = std::uint64_t{256} << 20;    // of the store on disk
  std::uint64_t stored_bytes_max = std::uint64_t{1} << 30;  // of one in memory
  QueueHostOptions host;
  // What waits for the loop.
  std::size_t requests_max = 65'536;
  std::size_t request_bytes_max = std::size_t{64} << 20;
  // Opens a log and a store that are not on this machine, in place of the directory's.
  std::function<store::Opened(store::RocksOptions, store::LogEvents&, store::Post)> open_remote =
      {};
  // Why that place takes no new messages; empty if it does. It is called often.
  std::function<std::string()> remote_room_problem = {};
  std::function<MachineTime()> read_time = read_machine_time;
};

class QueueService final : public gateway::Service {
 public:
  // Opens the directory, and applies what the log has beyond the store. Throws
  // StartError, which names the file that is at fault.
  explicit QueueService(const QueueServiceOptions& options);
  // Lets what is in the log be answered and saves the receives, within a few seconds, refuses the
  // rest, and leaves the store such that the next start is quick.
  ~QueueService() override;
  QueueService(const QueueService&) = delete;
  QueueService& operator=(const QueueService&) = delete;

  void call(queue::Caller caller, queue::Action action,
            std::shared_ptr<gateway::Call> call) override;
  void call_all(std::vector<gateway::Ask>& asks) override;
  void cancelled(const std::shared_ptr<gateway::Call>& call) override;
  void give_back(queue::QueueName queue, std::vector<std::string> receipt_handles) override;
  std::string problem() const override;
  bool is_full() const override { return !has_room_; }
  std::shared_ptr<PartitionClock> clock() const override { return clock_; }

  // Calls `use` on the storage loop, between two batches, with null while the store is closed.
  using UseStore = std::function<void(store::KeyValueStore*)>;
  void with_store(UseStore use);

  // See QueueHost::join_cluster(). It takes effect before any later call.
  void join_cluster();

  struct Counters {
    QueueCounters host;
    queue::Machine::Statistics machine;
    std::uint64_t refused = 0;  // since the mailbox was full
    std::uint64_t log_ends_discarded = 0;
    std::uint64_t clock_steps = 0;
  };
  // As of the last turn. Any thread.
  Counters counters() const;

 private:
  struct GivenBack {
    queue::QueueName queue;
    std::vector<std::string> handles;
  };
  // What comes from other threads.
  struct Incoming {
    std::vector<std::function<void()>> posted;  // of the log and the store
    std::vector<gateway::Ask> requests;
    std::vector<std::shared_ptr<gateway::Call>> cancelled;
    std::vector<GivenBack> given_back;
    std::size_t request_bytes = 0;

    bool empty() const {
      return posted.empty() && requests.empty() && cancelled.empty() && given_back.empty();
    }
  };

  store::Opened open(const QueueServiceOptions& options);
  store::Post post();
  template <class Add>
  void hand_over(Add add);
  bool fits(Incoming& incoming, const gateway::Ask& ask);
  void run();
  bool is_over(MonoTime& deadline);
  void wait();
  void turn();
  void publish_problem();
  void publish_state();
  void look_at_room();
  std::string room_problem() const;
  void follow_system_clock();
  void step_clock(WallTime time);

  const std::string directory_;
  const std::function<std::string()> remote_room_problem_;
  const std::uint64_t stored_bytes_max_;
  const store::MemoryStore* in_memory_ = nullptr;  // the host's
  const std::size_t requests_max_;
  const std::size_t request_bytes_max_;

  mutable std::mutex mutex_;
  std::condition_variable wake_;
  Incoming incoming_;
  bool asleep_ = false;
  bool stopping_ = false;
  std::uint64_t refused_ = 0;

  mutable std::mutex state_mutex_;
  std::string problem_;
  Counters counters_;
  std::atomic<bool> has_room_ = true;
  std::atomic<std::uint64_t> log_ends_discarded_ = 0;
  std::atomic<std::uint64_t> clock_steps_ = 0;
  std::shared_ptr<PartitionClock> clock_;  // set by the constructor

  // Of the loop's thread, once it runs.
  QueueHost host_;
  MonoTime next_clock_step_{};  // not before
  MonoTime next_clock_record_{};
  Incoming batch_;
  MonoTime room_seen_{};
  std::uint64_t bytes_since_room_seen_ = 0;  // of requests

  std::thread thread_;
};

}  // namespace canopy::node
