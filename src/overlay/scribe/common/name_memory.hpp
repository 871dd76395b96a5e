// What a root asks its host about the names that were created (overlay/interest/name_records.hpp).
// A host without such a memory keeps the defaults. None of these functions may call Scribe.
#pragma once

#include <functional>

#include "overlay/scribe/common/ring_standing.hpp"
#include "overlay/wire/scribe_messages.hpp"

namespace canopy::scribe {

// Whether a new root may serve a group by the state that it has found.
enum class Validity : std::uint8_t {
  valid,
  obsolete,    // the group has been deleted since, or created again after this tombstone
  incomplete,  // the name has a stricter mode or a later access list, which is out of reach
  undefined,   // the operator requires a definition for the name, and nobody has created it
  closed,      // the operator keeps the name closed while this peer's rights may be stale
};

// What is remembered of one name.
struct NameHistory {
  std::uint32_t generation = 0;          // of its latest creation, or 0
  std::uint32_t deleted_generation = 0;  // the latest that was deleted, or 0
  std::uint32_t next_generation = 0;     // for a creation now; 0 if the host remembers no names
  wire::GroupMode mode = wire::GroupMode::best_effort;
  std::uint32_t list_mark = 0;  // short_mark() of its latest access list
  bool restricted = false;
  bool has_room = true;

  bool exists() const noexcept { return generation > deleted_generation; }
};

class NameMemory {
 public:
  // False until a peer that has just started has compared its records with the ring's.
  virtual bool knows_created_names() { return true; }
  virtual NameHistory history_of(const wire::GroupState& /*state*/) { return {}; }
  virtual Validity validity_of(const wire::GroupState& /*state*/) { return Validity::valid; }
  virtual bool is_recorded(const wire::GroupState& /*state*/) { return true; }
  // Tells all peers of a state that is not recorded. `done` may be empty, and is called later.
  virtual void record(const wire::GroupState& /*state*/, const std::function<void()>& /*done*/) {}
  // When this peer learned that the group was deleted, or that its restricted access list changed.
  // MonoTime::min() if that was longer ago than any message is kept.
  virtual MonoTime sealed_at(const Id& /*group*/) { return MonoTime::min(); }
  virtual RingStanding ring_standing() { return {}; }

 protected:
  ~NameMemory() = default;
};

}  // namespace canopy::scribe
