// Peers: who they are, and the small handles by which the protocol names them.
//
// Protocol state keeps 32-bit PeerRefs; the descriptors live once in a
// PeerTable (one a daemon; one for all nodes of a simulation). A descriptor
// never changes: a peer that restarts, moves to another address or changes its
// zone is a new descriptor with the same id, and has a new PeerRef.
// Not thread-safe: a table belongs to the overlay's thread.
#pragma once

#include <compare>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "base/assert.hpp"
#include "base/id.hpp"

namespace canopy {

// An address to dial: a numeric IPv4 or IPv6 address, or a host name.
struct Endpoint {
  std::string host = {};
  std::uint16_t port = 0;
  friend bool operator==(const Endpoint&, const Endpoint&) = default;
};

// Bits of PeerDescriptor::roles.
namespace role {
inline constexpr std::uint8_t storage = 1;
inline constexpr std::uint8_t gateway = 2;
inline constexpr std::uint8_t transient = 4;  // see NodeOptions::transient
}  // namespace role

struct PeerDescriptor {
  Id id = {};
  std::uint64_t incarnation = 0;  // larger for a later boot of the same peer
  std::string name = {};
  std::vector<Endpoint> addresses = {};  // in the order in which to dial them
  std::uint8_t roles = 0;
  std::string zone = {};
  friend bool operator==(const PeerDescriptor&, const PeerDescriptor&) = default;
};

inline bool is_transient(const PeerDescriptor& peer) { return (peer.roles & role::transient) != 0; }

// Names a descriptor of one PeerTable. Ordered by first sight: fit for
// deterministic iteration, without other meaning.
class PeerRef {
 public:
  constexpr PeerRef() noexcept = default;
  constexpr explicit PeerRef(std::uint32_t index) noexcept : index_(index) {}
  constexpr std::uint32_t index() const noexcept { return index_; }
  constexpr explicit operator bool() const noexcept { return index_ != none; }
  friend constexpr auto operator<=>(PeerRef, PeerRef) noexcept = default;

 private:
  static constexpr std::uint32_t none = 0xffffffff;
  std::uint32_t index_ = none;
};

// A handle is never given to a second peer, so code may keep one for as long as it likes.
//
// A full table forgets the quarter of its descriptors that it is least likely to need. A forgotten
// handle stands for a process that has ended: it has the id 0 and no address. If that peer is alive
// after all, its next message gives it a new handle.
class PeerTable {
 public:
  // Four times the links that a daemon may have.
  static constexpr std::uint32_t daemon_capacity = 32'768;

  // The capacity is a power of two, and at least 4. By default, the table forgets nothing.
  explicit PeerTable(std::uint32_t capacity = 1U << 31);

  // The handle of this descriptor, which is added unless an equal one is there.
  PeerRef intern(PeerDescriptor descriptor);

  // The reference lasts until the peer is forgotten, which only intern() can cause.
  const PeerDescriptor& operator[](PeerRef ref) const {
    return use(ref) ? descriptors_[slot_of(ref)] : forgotten_;
  }
  // What protocols ask for most, kept apart in a flat array. The reference
  // lasts until the next intern().
  const Id& id(PeerRef ref) const { return use(ref) ? slots_[slot_of(ref)].id : forgotten_.id; }

  // False if the peer has been forgotten.
  bool contains(PeerRef ref) const {
    CANOPY_ASSERT(ref.index() < next_handle_);
    return slots_[slot_of(ref)].ref == ref;
  }

  // The latest incarnation known of this id (of several descriptors with the
  // same one, that of the largest handle); an empty ref if there is none.
  PeerRef find(const Id& id) const;
  // Whether the table has a later incarnation of the peer, or has forgotten this one.
  bool is_superseded(PeerRef ref) const;

  // Whether another handle may stand for this peer's id. If not, a search
  // for the id need only compare handles.
  bool shares_id(PeerRef ref) const { return has_forgotten_ || slots_[slot_of(ref)].shares_id; }

  // Pinned peers are forgotten last. Each pin() needs its own unpin().
  void pin(PeerRef ref);
  void unpin(PeerRef ref);

  // Number of descriptors held.
  std::size_t size() const noexcept { return by_process_.size(); }

 private:
  // A handle's low bits are the index of its slot. New handles skip the occupied slots.
  struct Slot {
    Id id;
    PeerRef ref;                        // empty if the slot is free
    mutable std::uint32_t used_at = 0;  // `next_handle_` at the latest lookup
    std::uint32_t pins = 0;
    bool shares_id = false;
  };
  using Process = std::pair<Id, std::uint64_t>;  // id and incarnation

  std::uint32_t slot_of(PeerRef ref) const noexcept { return ref.index() & (capacity_ - 1); }
  // Like contains(), but it also notes that the peer is still needed.
  bool use(PeerRef ref) const {
    if (!contains(ref)) return false;
    slots_[slot_of(ref)].used_at = next_handle_;
    return true;
  }
  PeerRef take_handle();
  void forget_a_quarter();
  void forget(PeerRef ref);

  std::uint32_t capacity_;
  std::uint32_t next_handle_ = 0;
  bool has_forgotten_ = false;
  std::vector<Slot> slots_;
  std::deque<PeerDescriptor> descriptors_;      // by slot
  std::multimap<Process, PeerRef> by_process_;  // equal keys are in the order of their handles
  PeerDescriptor forgotten_{.name = "forgotten"};
};

}  // namespace canopy

template <>
struct std::hash<canopy::PeerRef> {
  std::size_t operator()(canopy::PeerRef ref) const noexcept { return ref.index(); }
};
