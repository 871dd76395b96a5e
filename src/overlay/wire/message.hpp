// Everything one peer can say to another, as one closed set.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "base/tagged_union.hpp"
#include "overlay/wire/anycast_messages.hpp"
#include "overlay/wire/direct_messages.hpp"
#include "overlay/wire/pastry_messages.hpp"
#include "overlay/wire/plan_messages.hpp"
#include "overlay/wire/scribe_messages.hpp"

namespace canopy::wire {

// A body of a kind that this version does not know: carried on as it came.
struct OpaqueBody {
  std::uint8_t kind = 0;
  Buffer header = {};
  Buffer body = {};
};

// What can be routed to a key.
struct RoutedBody : TaggedUnion<JoinRequest, RouteTrace, GroupJoin, GroupCreate, Publish, Anycast,
                                TreeRequest, GroupChange, DirectCall, RecoveryData, OpaqueBody> {
  using TaggedUnion::TaggedUnion;
};

// The encoding in which a body arrived.
struct ReceivedBody {
  std::shared_ptr<const RoutedBody> body = {};
  std::string header = {};
};

// A message on its way to the root of a key. The body is shared by the copies
// that wait for hop acks; a hop that changes it makes its own.
struct Routed {
  Id key = {};
  std::uint32_t hop_id = 0;  // names this hop in its HopAck; 0 wants no ack
  std::uint8_t hops = 0;     // taken so far
  std::shared_ptr<const RoutedBody> body = {};
  Peers leaving = {};  // roots on its way that leave the ring: it is to end at none of them
  std::uint32_t waited_ms = 0;  // at nodes that might not deliver it yet

  // Filled by the codec, so that a hop that leaves `body` as it is passes on
  // every byte of it, with the fields of later versions that it does not know.
  // Means nothing once `body` is another object; nobody else need touch it.
  std::shared_ptr<const ReceivedBody> received = {};
};

// Bytes that one gateway sends to another (storage/placement/channel.hpp).
struct GatewayData {
  Buffer body = {};
  bool durable = false;  // the body is a Frame of durable.proto, to or from any peer
  Id key = {};           // its lane on the link; not transmitted
};

struct InterestData {
  Buffer header = {};  // a Frame of interest.proto
  Buffer body = {};
  // Only for the sender's outbox, where channels take turns like groups.
  Id key = {};
  bool urgent = false;  // it counts as control traffic
};

struct Message;

// A message between two peers that do not reach each other, by way of a third one, which
// looks at neither content nor kind.
struct Relay {
  PeerRef from = {};
  PeerRef to = {};
  std::shared_ptr<const Message> message = {};      // none: it is of a later version
  std::shared_ptr<const OpaqueBody> received = {};  // the encoding in which it arrived
};

struct Message
    : TaggedUnion<Heartbeat, Probe, ProbeReply, DistanceReport, LeafProbe, StateRequest, StateReply,
                  RowAnnounce, JoinReply, JoinDeferred, JoinDone, Departure, HopAck,
                  RouteTraceReply, Routed, Relay,
                  // Scribe, direct
                  Publish, Anycast, TreeRequest, GroupCreateReply, JoinAck, JoinRefused, Leave,
                  Orphaned, RootPathUpdate, Multicast, TreeHeartbeat, GroupSetPage, PublishAck,
                  RootAddress, AnycastReply, RootStates, RootStatesAck, TreeReply, RootStateRequest,
                  RootStateReply, GroupJoin, Relocation, EpochStart, LostUpTo, LatestPosition,
                  RefillRequest, MulticastAck, AckRequest, ReplicaDigest, AccessUpdate, AccessClaim,
                  GroupChangeReply, MemberWords, PresenceUpdate, LastRequest, LastReply, Reply,
                  ReplyAck, RequestCheck, RequestCancel, CreditRequest, Credit, PublishHeld,
                  StreamUpdate, GatewayData, PlanUpdate, PlanReport, Chunk, ChunkRequest,
                  ChunkBarrier, InterestData,
                  // Anycasts, direct
                  AnycastInvitation, AnycastOffer, AnycastReceipt, AnycastWithdrawal,
                  // Direct paths and recovery
                  DirectCall, DirectData, RecoveryData> {
  using TaggedUnion::TaggedUnion;
};

// Whether the Pastry layer handles it (else Scribe does).
bool for_pastry(const Message& message) noexcept;

// Control traffic overtakes bulk data on a link and is dropped last.
enum class TrafficClass : std::uint8_t { control, bulk };
TrafficClass traffic_class(const Message& message) noexcept;
// The group of a bulk message, or the zero id. Links keep the order within each lane.
Id lane_of(const Message& message) noexcept;

// The struct's name ("LeafProbe"); of a routed one, that of its body ("GroupJoin").
std::string_view type_name(const Message& message) noexcept;

// Bytes that the message occupies on a link, near enough to bound queues and
// to count traffic, the same on every machine, without encoding it.
std::size_t size_estimate(const Message& message) noexcept;
std::size_t size_estimate(const RoutedBody& body) noexcept;

}  // namespace canopy::wire
