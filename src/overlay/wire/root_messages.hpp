// The messages that create and change a group at its root, and that replicate and hand over the
// root's state. They are plain structs. A GroupCreate or GroupChange is routed to the group's id;
// the others are direct.
#pragma once

#include <cstdint>
#include <vector>

#include "overlay/wire/group_types.hpp"

namespace canopy::wire {

// --- Creating and changing a group ---

struct GroupCreate {
  GroupState state = {};
  PeerRef origin = {};
  std::uint32_t nonce = 0;
  ProofRef proof = {};
  std::uint32_t within_ms = 0;  // so long the origin waits; 0: it does not say
};

struct GroupCreateReply {
  std::uint32_t nonce = 0;
  std::uint16_t error = 0;  // canopy::errc, 0 = created (or there already)
  bool existed = false;     // it was there already
  std::uint8_t mode = 0;    // GroupMode; 0: not known
};

// A question to the group's root, or something for it to do, about what a create
// has made.
enum class ChangeKind : std::uint8_t {
  look = 1,
  set_access = 2,  // if the list is still the one with the mark `expected`
  remove = 3,      // the group
  offer = 4,       // the sender has kept this state, which the root may lack
};

struct GroupChange {
  Id group = {};
  GroupName name = {};
  PeerRef origin = {};
  std::uint32_t nonce = 0;  // 0: of an offer
  ChangeKind kind = ChangeKind::look;
  std::uint64_t expected = 0;  // 0: the group has no list
  AccessRef access = {};
  ProofRef proof = {};
  std::vector<GroupState> states = {};  // one, or none
  std::uint32_t within_ms = 0;          // so long the origin waits; 0: it does not say
  bool repeated = false;                // an earlier root may have done it
};

struct GroupChangeReply {
  std::uint32_t nonce = 0;
  Id group = {};
  std::uint16_t error = 0;              // canopy::errc, 0 = done
  std::vector<GroupState> states = {};  // the group as it is now; none if there is none
  bool deleted = false;                 // there is none because it was deleted
  bool out_of_reach = false;            // or because its definition was not found
};

// --- Copies of a root's state ---

// Root state to the k closest peers, and from an old root to a closer one.
struct RootStates {
  std::uint32_t nonce = 0;
  bool handover = false;  // the receiver is to be the root from now on
  std::vector<GroupState> states = {};
  std::vector<Id> forgotten = {};  // empty groups whose replicas can go
  bool copies = false;             // the sender only holds them, and is not their root
};

struct RootStatesAck {
  std::uint32_t nonce = 0;  // 0: of a ReplicaDigest
  bool leaving = false;     // nothing is taken: the sender leaves the ring itself
  bool differs = false;     // what the sender keeps is not what the digest says: all is to be sent
};

// From time to time, instead of the states: an order-independent hash and the
// number of those that the sender, their root, takes the receiver to keep.
struct ReplicaDigest {
  std::uint64_t hash = 0;
  std::uint32_t count = 0;
};

// A new root that does not know the group asks the peers around it before it
// founds one. `root`: the answering peer is (or was until now) the root and
// serves a tree, which belongs below the asker.
struct RootStateRequest {
  std::uint32_t nonce = 0;
  Id group = {};
};

struct RootStateReply {
  std::uint32_t nonce = 0;
  Id group = {};
  bool root = false;
  std::vector<GroupState> states = {};  // one, or none if the group is unknown here
  // For so long yet a group that the sender does not know may have a tree.
  std::uint32_t bereft_for_ms = 0;
  bool handover = false;  // the sender has begun to hand the group over to the asker
  // See scribe/root/catch_up.hpp.
  bool catching_up = false;  // the sender may still lack states that it is to keep
  bool owes_copies = false;  // it has more states to send to the asker
};

}  // namespace canopy::wire
