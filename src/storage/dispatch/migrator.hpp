// Drives migrations and reads partitions, in blocking calls from a thread other than the loop's.
//
// The driver holds no state that matters. If it dies, the source thaws the queue, or has already
// committed; either way the target asks it for the decision (export_sender.hpp).
#pragma once

#include "base/random.hpp"
#include "storage/dispatch/locator.hpp"
#include "storage/queue/format/definition.hpp"

namespace canopy::routing {

class CommandFailed : public std::runtime_error {
 public:
  explicit CommandFailed(const queue::Error& error)
      : runtime_error(error.message), code(error.code) {}
  explicit CommandFailed(const std::string& message) : runtime_error(message) {}

  ErrorCode code = ErrorCode::invalid_parameter_value;
};

// Functions throw CommandFailed or Interrupted.
class Migrator {
 public:
  using Progress = std::function<void(std::uint64_t copied, std::uint64_t messages)>;
  struct Located {
    PartitionId partition;
    queue::Definition definition;
  };

  // `seed` must differ between gateways. `moved` is called on the loop.
  Migrator(Loop& loop, Dispatcher& dispatcher, Locator& locator, std::uint64_t seed,
           std::function<void(const QueueName&, const Home&)> moved)
      : loop_(loop),
        dispatcher_(dispatcher),
        locator_(locator),
        sessions_(seed),
        moved_(std::move(moved)) {}

  Located locate(const QueueName& name);
  // The partition that has the queue, after the redirects from `first`. Nothing if none has it.
  std::optional<PartitionId> follow(const QueueName& name, PartitionId first);
  op::NamePage list(const PartitionId& partition);
  Outcome perform(const PartitionId& partition, const QueueName& name, const op::Any& what);
  // Deletes the queue in this partition, wherever its name leads.
  void remove(const PartitionId& partition, const QueueName& name);
  // Returns for how long calls were held back. One at a time.
  Duration migrate(const QueueName& name, const PartitionId& source, const PartitionId& target,
                   const Progress& progress);

 private:
  struct Move {
    QueueName name;
    PartitionId source;
    Home target;
    std::uint64_t session = 0;
    MonoTime frozen = never;
  };

  Outcome attempt(const PartitionId& partition, const RequestPtr& request);
  Outcome perform(const PartitionId& partition, const RequestPtr& request);
  void copy_and_commit(Move& move, const Progress& progress);
  void conclude(const Move& move);

  Loop& loop_;
  Dispatcher& dispatcher_;
  Locator& locator_;
  Random sessions_;
  const std::function<void(const QueueName&, const Home&)> moved_;
};

}  // namespace canopy::routing
