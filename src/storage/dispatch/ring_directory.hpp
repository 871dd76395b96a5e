// The directory of gateways that have only embedded stores. A queue stays where it was created.
//
// Gateways announce themselves with a version of their list of names, fetch each other's lists,
// and keep them on disk, so that a queue whose gateway is away is not reported as missing. A new
// name is reserved at the live gateway that it hashes to.
//
// A gateway that falls silent is forgotten if its latest list, fetched by this process, was empty.
#pragma once

#include <deque>

#include "storage/dispatch/directory.hpp"
#include "storage/dispatch/thread_loop.hpp"

namespace canopy::routing {

class RingDirectory final : public Directory {
 public:
  // `data_directory` may be empty.
  RingDirectory(Loop& loop, LocalPartitions& local, Dispatcher& dispatcher, PartitionId own,
                std::string data_directory);

  // Also for this gateway's own announcements. Returns whether the gateway is new.
  bool announced(const GatewayAddress& gateway, std::uint64_t version, const std::string& store,
                 bool is_temporary);
  // The other gateways have had time to announce themselves.
  void settle() { settled_ = true; }
  bool is_settled() const { return settled_; }
  // Forgets a gateway's queues, until it announces itself again.
  void remove(const std::string& pool);
  // Does that if the gateway is absent and no queue of it is known. Returns whether it did.
  bool forget_if_empty(const std::string& pool);
  // Does that for the gateways whose latest list has been fetched. Call it regularly.
  void forget_absent_gateways();
  // The gateway itself has reported that it is stopping.
  void stopped(const GatewayAddress& gateway, bool is_empty);
  // The empty gateways that this process has forgotten most recently.
  std::vector<std::string> forgotten() const { return {forgotten_.begin(), forgotten_.end()}; }

  // Adds queues that another gateway knows in a pool that is away.
  void learn(const std::string& pool, const std::vector<op::NameInfo>& names, bool is_firsthand);
  bool has_heard(const std::string& pool) const {
    return contacts_.contains(pool) && contacts_.at(pool).announced_version != 0;
  }

  // Until that gateway restarts, other drains avoid it.
  void mark_drained(const std::string& pool);
  // The best of the running gateways to take over a pool's queues. Stored queues stay on a disk.
  placement::Pools drain_targets(const std::string& pool) const;

  // What was in earlier data directories of other gateways and has not returned, by pool.
  std::map<std::string, std::vector<QueueName>> lost_queues() const;
  void forget_lost_queues(const std::string& pool);

  const placement::Pools& pools() const override { return pools_; }
  PartitionId fallback(const QueueName& /*name*/) const override { return own_; }
  void find(const QueueName& name, Found found) override;
  void reserve(const QueueName& name, const placement::Penalties& penalties, Found found) override;
  void record(const QueueName& name, const Home& home) override;
  const std::map<QueueName, op::NameInfo>* known_queues(
      const PartitionId& partition) const override;
  std::set<QueueName> twins() const override;
  std::optional<std::string> lost_in(const QueueName& name) const override;

 private:
  struct Store {
    std::map<QueueName, op::NameInfo> queues;
    bool removed = false;
    std::string identity = {};
    std::map<QueueName, op::NameInfo> lost = {};  // the queues of earlier identities
    bool never_used = false;  // so no redirect leads there, and its removal need not be remembered
  };
  // What this process has heard from a gateway.
  struct Contact {
    std::uint64_t announced_version = 0;
    std::uint64_t version = 0;  // of the list that was fetched; 0 if that may be incomplete
    bool fetching = false;
    // Names that have been recorded but not yet listed, each with the end of the wait for it. A
    // list may have been read just before a queue was created, so it does not disprove these.
    std::map<QueueName, MonoTime> expected = {};
    bool has_disk = false;
    bool is_temporary = false;
    bool is_drained = false;
  };
  struct Reservation {
    PartitionId home;
    MonoTime expires;
  };

  void load();
  void save();
  void note_identity(const std::string& pool, const std::string& identity);
  void fetch(const PartitionId& partition, std::uint64_t version);
  void accept_list(const std::string& pool, std::uint64_t version, op::NamePage list);
  void set_queues(const std::string& pool, const std::vector<op::NameInfo>& names);
  void forget(const std::string& pool);
  std::optional<Home> listed_home(const QueueName& name) const;
  void arbitrate(const QueueName& name, const Found& found);
  Outcome grant(const queue::ExtensionCall& call);

  Loop& loop_;
  Dispatcher& dispatcher_;
  const PartitionId own_;
  const std::string data_directory_;
  bool settled_ = false;
  bool unsaved_ = false;
  placement::Pools pools_;
  std::map<std::string, Store> stores_;
  std::map<std::string, Contact> contacts_;
  std::deque<std::string> forgotten_;
  std::map<QueueName, Reservation> reservations_;
  std::atomic<bool> saving_ = false;
  Worker disk_{"canopy-homes"};
};

}  // namespace canopy::routing
