// Works through the backlog of one destination. This base class decides when to read; subclasses
// make the attempts and schedule the retries.
#pragma once

#include <limits>

#include "storage/topic/delivery/backlog.hpp"

namespace canopy::topic {

class Outbox {
 public:
  // Receives each delivery that has succeeded or has failed for good.
  using Settle = std::function<void(const Delivery&, const Attempt&)>;

  Outbox(Topic& topic, std::uint64_t id, Slots& slots, Settle settle);
  virtual ~Outbox() = default;

  Backlog& backlog() noexcept { return backlog_; }
  virtual void add(const Delivery& delivery) = 0;
  // Whether the last attempt has to be repeated.
  bool failing() const noexcept { return failures_ != 0; }

  // Starts the attempts that are due, or sets a timer for them.
  void poll();
  // Ends a pause or suspension.
  void resume();

 protected:
  virtual bool has_capacity() const = 0;
  // No attempt starts before this time.
  virtual Millis earliest_start() const { return paused_until_; }
  // Must call take() or take_probe().
  virtual void start(const Slot& slot) = 0;

  void take(std::size_t count_max, Backlog::OnTaken attempt);
  void take_probe(Backlog::OnTaken attempt);
  void settle(const Backlog::Entry& entry, const Attempt& attempt);
  Millis jittered(Millis delay);

  Topic& topic_;
  Slots& slots_;
  Backlog backlog_;
  std::size_t failures_ = 0;  // consecutive
  Millis paused_until_ = 0;
  Lifetime lifetime_;

 private:
  static constexpr Millis no_timer = std::numeric_limits<Millis>::max();

  Backlog::OnTaken then_poll(Backlog::OnTaken attempt);

  const Settle settle_;
  bool starting_ = false;  // waits for a slot or a read
  Millis timer_ = no_timer;
};

}  // namespace canopy::topic
