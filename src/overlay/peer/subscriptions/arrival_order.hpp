// The events of all subscriptions of one client, in the order in which they have arrived.
//
// An event normally waits in its subscription's queue, and is only noted here. The messages of
// routes wait here themselves, so that thousands of quiet subscriptions cost as much as one busy
// one. A client that has lost messages by being slow gets no further ones, and must be ended.
//
// A subclass adds the lock. The overlay's thread calls stage(), commit(), switch_to() and
// overflow(), and the client's thread calls take().
#pragma once

#include <atomic>
#include <deque>
#include <functional>
#include <memory>
#include <vector>

#include "overlay/peer/subscriptions/backlog.hpp"
#include "overlay/wire/batch.hpp"

namespace canopy {
class QueueRoom;
}

namespace canopy::detail {

class ArrivalOrder {
 public:
  static constexpr std::size_t borrowed_bytes_max = 1024;

  struct Arrival {
    std::uint64_t tag = 0;     // OrderedRoom::tag
    std::uint64_t number = 0;  // of the event in that subscription's queue, unless there is a batch
    // The messages of a route, as a named batch. A batch below borrowed_bytes_max may borrow its
    // bytes from a later arrival with the tag 0, which owns the whole frame. That saves counting a
    // reference for each message.
    wire::Batch batch = {};
  };
  // Collects consecutive messages for a subscription's own queue.
  class Collector {
   public:
    virtual void flush() = 0;

   protected:
    ~Collector() = default;
  };

  explicit ArrivalOrder(std::size_t bytes_max) : bytes_max_(bytes_max) {}
  virtual ~ArrivalOrder() = default;
  virtual void lock() {}
  virtual void unlock() {}

  // Names who gets the next messages: a collector, or with null this object's stage(). If that is a
  // change, the messages that were collected or staged so far are queued first, to keep the order.
  void switch_to(Collector* collector);
  // Adds a route's messages without taking the lock. The client sees them after commit().
  void stage(std::uint64_t tag, const wire::Batch& batch);
  void commit();
  // Records that an event with this number waits in a subscription's own queue. For any thread.
  void note(std::uint64_t tag, std::uint64_t number);
  // Drops the messages that wait here, and returns how many they were. Later calls return 0.
  std::uint64_t overflow();
  bool has_overflowed() const noexcept { return overflowed_; }
  // By how many bytes it exceeds its bound.
  std::size_t excess() const noexcept {
    return std::max(bytes_.load(std::memory_order_relaxed), bytes_max_) - bytes_max_;
  }

  // The messages of routes that wait here, of all subscriptions together.
  node::Backlog backlog();

  // Appends about `bytes_max` to `taken`. If there is nothing, on_ready() follows the next arrival.
  void take(std::size_t bytes_max, std::vector<Arrival>& taken);
  // What the client has taken from here and from the subscriptions' queues, by wire::flow_bytes().
  std::atomic<std::uint64_t> consumed = 0;

 private:
  // Called on any thread. It must not block or call back.
  virtual void on_ready() = 0;

  const std::size_t bytes_max_;
  std::vector<Arrival> staged_;
  Buffer frame_;  // It keeps the bytes alive that the staged arrivals borrow.
  Collector* collector_ = nullptr;
  bool overflowed_ = false;
  std::atomic<std::size_t> bytes_ = 0;

  // Guarded by lock().
  std::deque<Arrival> arrivals_;
  node::Backlog backlog_;
  bool awaited_ = true;  // The client has found nothing, so the next arrival calls on_ready().
};

// Enrols a subscription in an ArrivalOrder. It travels as the deleter of JoinOptions::shared_room,
// so that the public options need no field for it.
struct OrderedRoom {
  std::shared_ptr<QueueRoom> room;
  std::shared_ptr<ArrivalOrder> order;
  std::uint64_t tag = 0;  // identifies the subscription; not 0

  std::shared_ptr<QueueRoom> as_shared_room() const { return {room.get(), *this}; }
  // Reverses as_shared_room(). The result is empty for any other room.
  static OrderedRoom of(const std::shared_ptr<QueueRoom>& shared_room) {
    const auto* found = std::get_deleter<OrderedRoom>(shared_room);
    return found ? *found : OrderedRoom();
  }
  // Only NATS clients have one order for all their subscriptions, and so they take routes.
  static bool is_in(const std::shared_ptr<QueueRoom>& shared_room) {
    return std::get_deleter<OrderedRoom>(shared_room) != nullptr;
  }
  void operator()(QueueRoom* /*owned_by_room*/) const noexcept {}
};

}  // namespace canopy::detail
