// One node's stream of an ordered group: takes items from whoever sends them,
// in whatever order, and yields each once, in order.
//
// What comes too early is held back, in bounded number; hole() says what is
// missing before it. A hole that nobody fills is given up: then its range is
// lost, which is an item of the stream like any other. No I/O. Not thread-safe.
#pragma once

#include <map>
#include <optional>

#include <boost/container/small_vector.hpp>

#include "base/quota.hpp"
#include "overlay/scribe/common/order_item.hpp"
#include "overlay/scribe/state/order_history.hpp"

namespace canopy::scribe {

class OrderStream {
 public:
  // Room for what is held back, here and in all streams of a node.
  struct Room {
    HistoryRoom history;
    Quota held;
  };

  OrderStream(const Id& group, Room& room, std::size_t history_bytes_max)
      : group_(group), room_(room), history_(room.history, history_bytes_max) {}
  ~OrderStream() { start({}); }
  OrderStream(const OrderStream&) = delete;
  OrderStream& operator=(const OrderStream&) = delete;

  // Nothing is in order before it knows from where on.
  bool started() const noexcept { return static_cast<bool>(position_); }
  void start(const wire::Position& position);

  // Up to here everything was yielded.
  const wire::Position& position() const noexcept { return position_; }
  const OrderHistory& history() const noexcept { return history_; }
  void extend_history(OrderItem item, MonoTime now) { history_.prepend(std::move(item), now); }
  void expire_history(MonoTime kept_before) { history_.expire(kept_before); }
  void withhold(const wire::Position& position, Withheld why) { history_.withhold(position, why); }
  void split(const wire::Position& position, std::uint32_t count) {
    history_.split(position, count);
  }

  struct Step {
    OrderItem item;
    std::optional<Missed> missed;  // before it
  };
  using Steps = boost::container::small_vector<Step, 1>;
  enum class Verdict {
    in_order,
    early,    // held back
    old,      // it, or what stands for it, was yielded before
    no_room,  // as early, but not even held back
  };
  // Appends what is in order now, this item and those that were held back for it.
  Verdict offer(OrderItem item, MonoTime now, Steps& steps);

  // The source, a parent, has everything up to here; of a new source, no matter
  // what others had.
  void heard_of(const wire::Position& latest);
  void new_source(const wire::Position& latest) { latest_ = latest; }

  // What is missing: everything after `after`, up to and without `before`.
  struct Hole {
    wire::Position after;
    wire::Position before;
    friend bool operator==(const Hole&, const Hole&) = default;
  };
  std::optional<Hole> hole() const;
  // What the hole would have held is lost.
  void give_up(MonoTime now, Steps& steps);

  std::size_t held() const noexcept { return held_.size(); }

 private:
  void take(OrderItem item, MonoTime now, Steps& steps);
  void pass_over(const wire::LostUpTo& lost, MonoTime now, Steps& steps);
  void take_held(MonoTime now, Steps& steps);
  void drop_first_held();

  Id group_;
  Room& room_;
  OrderHistory history_;
  wire::Position position_;
  wire::Position latest_;  // of the source
  struct Held {
    OrderItem item;
    MonoTime since;
  };
  std::map<wire::Position, Held> held_;
};

}  // namespace canopy::scribe
