// The queues: found by name or number, loaded from the store when they are used,
// and forgotten again when too many are loaded and nothing happens in them.
//
// Deterministic: what is loaded never shows in a result. Pointers last until
// shrink() or erase().
#pragma once

#include <list>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "storage/queue/format/transaction.hpp"
#include "storage/queue/state/queue.hpp"

namespace canopy::queue {

class Catalogue {
 public:
  Catalogue(Transaction& tx, const store::Reader& reader, const Limits& limits)
      : tx_(tx), reader_(reader), limits_(limits) {}

  // nullptr: there is none.
  Queue* find(const QueueName& name, Millis now);
  Queue* find(QueueNumber number, Millis now);

  // Of commands. The name must be free.
  Queue& create(Definition definition, const Counters& counters = {}, Millis now = 0);
  void erase(Queue& queue);
  void erase_tables(QueueNumber number);
  // Its definition was changed.
  void store(Queue& queue);
  // Its counters are written when the batch ends.
  void touch(Queue& queue);
  void write_counters();

  // Forgets queues that are idle, beyond as many as may be loaded.
  template <typename MayForget>
  void shrink(const MayForget& may_forget) {
    std::size_t looked_at = 0;
    for (auto number = use_.begin(); number != use_.end() && ++looked_at <= shrink_step &&
                                     loaded_.size() > limits_.queues_loaded_max;) {
      const Queue& queue = *loaded_.at(*number);
      const bool forget = queue.idle() && may_forget(*number);
      const auto place = number++;
      // Queues that must stay go to the end, or they would hide the idle ones behind them.
      if (forget)
        unload(*place);
      else
        use_.splice(use_.end(), use_, place);
    }
  }

  std::size_t loaded() const { return loaded_.size(); }
  template <typename Visit>
  void for_each_loaded(const Visit& visit) {
    for (const QueueNumber number : use_) visit(*loaded_.at(number));
  }
  std::uint64_t name_changes() const { return name_changes_; }

 private:
  static constexpr std::size_t shrink_step = 256;

  Queue& load(Definition definition, const Counters& counters, Millis now);
  void unload(QueueNumber number);

  Transaction& tx_;
  const store::Reader& reader_;
  const Limits& limits_;
  std::unordered_map<QueueNumber, std::unique_ptr<Queue>> loaded_;
  std::unordered_map<std::string, QueueNumber> names_;  // of loaded queues, by key
  std::list<QueueNumber> use_;                          // least recently used first
  std::vector<QueueNumber> dirty_;
  std::uint64_t name_changes_ = 0;
};

}  // namespace canopy::queue
