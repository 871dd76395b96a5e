// The stored deliveries for one destination, ordered by the time at which they are due. Memory
// holds only a read position, the keys of the deliveries that are being attempted, and those of up
// to 256 of the newest, because the store cannot be read backwards.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "storage/topic/state/topic.hpp"

namespace canopy::topic {

class Backlog {
 public:
  struct Entry {
    std::string key;
    Delivery delivery;
  };

  using OnTaken = std::function<void(std::vector<Entry>&)>;

  // `on_added` is called whenever a new delivery can be read.
  Backlog(Topic& topic, std::uint64_t id, Task on_added);

  void restore(std::uint64_t size);
  std::uint64_t size() const noexcept { return size_; }
  // No delivery that has not been taken is due before this time.
  std::optional<Millis> next_due() const;

  // Deliveries with the same due time keep their order. `probe` offers it to take_probe().
  void add(const Delivery& delivery, Millis due, bool probe = false);
  // Takes deliveries that are due, possibly none. Requires next_due(), and one call at a time.
  void take(std::size_t count_max, OnTaken done);
  // Like take(), for the newest delivery that was offered as a probe. Each is offered only once.
  // Requires has_probe().
  void take_probe(OnTaken done);
  bool has_probe() const noexcept { return !probes_.empty(); }
  // Each taken entry must be removed or put back.
  void remove(const std::string& key);
  void put_back(const std::string& key);
  // Erases the records. The backlog must not be used afterwards.
  void discard();

 private:
  void rewind_to(const std::string& key);
  void store_size(std::uint64_t size);

  Topic& topic_;
  const std::uint64_t id_;
  const Task on_added_;
  std::uint64_t size_ = 0;
  // Reads start here, so that they do not pass erased records. Empty if nothing is unread.
  std::string unread_;
  std::set<std::string> taken_;
  std::set<std::pair<std::uint64_t, std::uint64_t>> probes_;  // due time and number
  Lifetime lifetime_;
};

}  // namespace canopy::topic
