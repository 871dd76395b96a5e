// Knows how many shards each queue in use has, at most two seconds late. Whenever it reads a new
// definition from a queue's first shard, it copies that to the other shards before they are used.
// Every gateway does so, which completes changes that another gateway left unfinished.
#pragma once

#include "storage/dispatch/locator.hpp"
#include "storage/queue/format/definition.hpp"

namespace canopy::routing {

// Takes shards in turn. Calls that arrive together stay together, and so share a frame and a
// commit.
class Rotation {
 public:
  explicit Rotation(std::uint64_t first = 0) : turn_(first) {}

  std::uint64_t next(MonoTime now) {
    constexpr unsigned run_max = 32;
    constexpr Duration gap_max = std::chrono::milliseconds(2);
    if (now - std::exchange(last_, now) > gap_max || ++run_ >= run_max) {
      run_ = 0;
      ++turn_;
    }
    return turn_;
  }

 private:
  std::uint64_t turn_;
  unsigned run_ = 0;
  MonoTime last_;
};

struct ShardLayout {
  std::uint64_t write = 1;  // shards that take new messages
  std::uint64_t read = 1;
  Rotation sends;
  Rotation receives;
};

class ShardLayouts {
 public:
  ShardLayouts(Loop& loop, Dispatcher& dispatcher, Directory& directory, Locator& locator);

  // Null if it has to be loaded first.
  ShardLayout* find(const QueueName& name);
  // After success, find() has it.
  void load(const QueueName& name, Reply done);
  void forget(const QueueName& name) { entries_.erase(name); }

 private:
  struct Entry {
    ShardLayout layout;
    std::string definition;
    MonoTime loaded;
    bool refreshing = false;
  };

  void mirror(const QueueName& name, const std::string& definition, std::uint64_t shard,
              std::uint64_t count, const Reply& done);
  placement::Penalties penalties(const QueueName& name, std::uint64_t shard) const;

  Loop& loop_;
  Dispatcher& dispatcher_;
  Directory& directory_;
  Locator& locator_;
  std::map<QueueName, Entry> entries_;
  std::uint64_t first_turn_ = 0;
};

}  // namespace canopy::routing
