// What a root asks its host about the names that were created (overlay/interest/name_records.hpp).
// A host without such a memory keeps the defaults. None of these functions may call Scribe.
#pragma once

#include <functional>

#include "base/time.hpp"
#include "overlay/scribe/common/ring_standing.hpp"
#include "overlay/wire/scribe_messages.hpp"

namespace canopy::scribe {

// Whether a new root may serve a group by the state that it has found.
enum class Validity : std::uint8_t {
  valid,
  obsolete,    // The group has been deleted since, or was created again after this tombstone.
  incomplete,  // The name has a stricter mode or a later access list, which is out of reach.
  unknown,     // This peer may have missed any change, and knows no peer that has not.
};

// What is remembered of one name. Each creation of the name has a higher generation than the last.
struct NameHistory {
  std::uint32_t generation = 0;          // That of the latest creation, or 0.
  std::uint32_t deleted_generation = 0;  // The latest one that was deleted, or 0.
  // A creation now would get this generation. It is 0 if the host remembers no names.
  std::uint32_t next_generation = 0;
  wire::GroupMode mode = wire::GroupMode::best_effort;
  std::uint32_t list_mark = 0;  // The short_mark() of the latest access list.
  bool restricted = false;
  bool has_room = true;  // The host has room for a record of this name.

  bool exists() const noexcept { return generation > deleted_generation; }
};

class NameMemory {
 public:
  // Returns false until a peer that has just started has compared its records with the ring's.
  virtual bool knows_created_names() { return true; }
  virtual NameHistory history_of(const wire::GroupState& /*state*/) { return {}; }
  virtual Validity validity_of(const wire::GroupState& /*state*/) { return Validity::valid; }
  virtual bool is_recorded(const wire::GroupState& /*state*/) { return true; }
  // Tells all peers of a state that is not recorded. `done` may be empty, and is called later.
  virtual void record(const wire::GroupState& /*state*/, const std::function<void()>& /*done*/) {}
  // Returns when this peer learned that the group was deleted, or that its restricted access list
  // changed. Returns MonoTime::min() if that was longer ago than any message is kept.
  virtual MonoTime sealed_at(const Id& /*group*/) { return MonoTime::min(); }
  virtual RingStanding ring_standing() { return {}; }

 protected:
  ~NameMemory() = default;
};

}  // namespace canopy::scribe
