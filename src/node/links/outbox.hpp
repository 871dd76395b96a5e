// Messages that wait for one peer, in two classes of traffic.
//
// Control overtakes bulk. Each class is bounded in messages and in bytes; when
// one is full its oldest messages make room, because with both classes newer
// ones say more about the present. What is dropped is counted, per class.
// Control messages keep their order, and so do the bulk messages of each lane (wire::lane_of).
// Once a backlog builds up, lanes share the link by bytes (start-time fair queueing).
// Not thread-safe.
#pragma once

#include <cstddef>
#include <map>
#include <optional>

#include <boost/unordered/unordered_flat_map.hpp>

#include "base/fifo.hpp"
#include "node/links/counters.hpp"
#include "overlay/wire/message.hpp"

namespace canopy::net {

struct ClassLimits {
  std::size_t messages_max = 0;
  std::size_t bytes_max = 0;  // by wire::size_estimate()
};

struct OutboxLimits {
  ClassLimits control{16384, std::size_t{2} << 20};
  // A last resort: flow control keeps multicasts and publishes below this.
  ClassLimits bulk{262'144, std::size_t{128} << 20};
};

class Outbox {
 public:
  // `limits` and `dropped_full` outlive the outbox; all of one daemon share them.
  Outbox(const OutboxLimits& limits, ClassCounts& dropped_full) noexcept
      : limits_(limits), dropped_full_(dropped_full) {}

  void push(wire::Message message);

  // The next message to send: the oldest of the most urgent class.
  std::optional<wire::Message> pop();

  // The next control message, if there is one.
  std::optional<wire::Message> pop_control() { return pop_from(control_); }

  // The next message that may overtake a large one of the `busy` lane that is being sent.
  std::optional<wire::Message> pop_beside(const Id& busy, std::size_t bytes_max);

  // Drop what waits, and count it there.
  void drop_all(ClassCounts& counts);
  void drop_bulk(ClassCounts& counts);

  bool empty() const noexcept { return control_.items.empty() && bulk_.empty(); }
  std::size_t messages() const noexcept { return control_.items.size() + bulk_.size(); }
  std::size_t bytes() const noexcept { return control_.bytes + bulk_bytes_; }
  std::size_t lane_bytes(const Id& lane) const;

 private:
  struct Waiting {
    wire::Message message;
    std::size_t bytes = 0;
  };

  struct Queue {
    Fifo<Waiting> items;
    std::size_t bytes = 0;

    void push(Waiting item);
    Waiting pop();
  };

  struct Lane {
    std::uint64_t last_turn = 0;
    std::uint64_t next_turn = 0;
    std::size_t bytes = 0;
  };
  using Lanes = boost::unordered_flat_map<Id, Lane, std::hash<Id>>;  // looked up, never iterated

  struct Bulk {
    wire::Message message;
    std::size_t bytes = 0;
    Id lane;
  };
  using Turns = std::multimap<std::uint64_t, Bulk>;

  static std::optional<wire::Message> pop_from(Queue& queue);
  void push_bulk(wire::Message&& message, std::size_t bytes);
  std::optional<wire::Message> take_bulk(Turns::iterator turn);

  const OutboxLimits& limits_;
  ClassCounts& dropped_full_;
  Queue control_;
  Turns bulk_;
  Turns::node_type spare_;  // saves a lone message an allocation
  Lanes lanes_;             // those with waiting messages
  std::size_t bulk_bytes_ = 0;
  std::uint64_t turn_ = 0;  // of the latest message that left
};

}  // namespace canopy::net
