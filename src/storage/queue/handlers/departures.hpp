// The source's side of migrations. It scans a queue's keys while the queue stays in use, and
// records later writes to the keys that it has passed. After a freeze it hands over the rest.
//
// Sessions exist only in memory, so a change of owner aborts them. Commit is the only decision.
#pragma once

#include <deque>
#include <map>
#include <optional>

#include "storage/queue/format/partition_ops.hpp"
#include "storage/queue/state/state.hpp"

namespace canopy::queue {

class Departures {
 public:
  explicit Departures(State& state) : state_(state) {}

  Outcome begin(const Queue& queue, std::uint64_t session);
  Outcome read(std::uint64_t session);
  std::optional<Error> freeze(std::uint64_t session);
  // After this call only end() ends the session.
  std::optional<Error> begin_commit(std::uint64_t session);
  void abort(std::uint64_t session);
  void end(std::uint64_t session);

  // Call with every batch.
  void capture(const store::Batch& batch);
  // Aborts sessions whose driver has gone silent.
  void tick();
  bool active() const { return !sessions_.empty(); }

 private:
  enum class Stage : std::uint8_t { copying, frozen, handed_over, committing };
  struct Session {
    QueueNumber queue = 0;
    Stage stage = Stage::copying;
    Millis expires = 0;
    std::string scanned_to;  // smaller keys have been read
    std::deque<store::Batch::Write> changes;
    std::size_t change_bytes = 0;
  };

  bool scan(Session& session, op::Copy& copy) const;
  op::Handover hand_over(const Queue& queue) const;

  State& state_;
  std::map<std::uint64_t, Session> sessions_;
};

Error migration_interrupted();

}  // namespace canopy::queue
