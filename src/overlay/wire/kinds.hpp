// The number, name and class of every message: one table for the codec, for
// traces and for queues.
//
// Numbers are the `kind` of frames and of routed bodies. They are part of the
// protocol: new ones are added, none is ever used again for something else.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <variant>

#include "overlay/wire/message.hpp"

namespace canopy::wire {

// Number, enumerator, struct and traffic class. 0x10 to 0x3f are Pastry's, 0x40 to 0x7f Scribe's.
#define CANOPY_KINDS(KIND)                                                           \
  KIND(0x10, heartbeat, Heartbeat, control)                                          \
  KIND(0x11, probe, Probe, control)                                                  \
  KIND(0x12, probe_reply, ProbeReply, control)                                       \
  KIND(0x13, distance_report, DistanceReport, control)                               \
  KIND(0x14, leaf_probe, LeafProbe, control)                                         \
  KIND(0x15, state_request, StateRequest, control)                                   \
  KIND(0x16, state_reply, StateReply, control)                                       \
  KIND(0x17, row_announce, RowAnnounce, control)                                     \
  KIND(0x18, join_request, JoinRequest, control) /* routed only */                   \
  KIND(0x19, join_reply, JoinReply, control)                                         \
  KIND(0x1a, join_deferred, JoinDeferred, control)                                   \
  KIND(0x1b, join_done, JoinDone, control)                                           \
  KIND(0x1c, departure, Departure, control)                                          \
  KIND(0x1d, hop_ack, HopAck, control)                                               \
  KIND(0x1e, route_trace, RouteTrace, control) /* routed only */                     \
  KIND(0x1f, route_trace_reply, RouteTraceReply, control)                            \
  KIND(0x20, routed, Routed, control)                                                \
  KIND(0x21, relay, Relay, control)                                                  \
  KIND(0x40, group_join, GroupJoin, control)                                         \
  KIND(0x41, group_create, GroupCreate, control) /* routed only */                   \
  KIND(0x42, publish, Publish, bulk)                                                 \
  KIND(0x43, anycast, Anycast, bulk)                                                 \
  KIND(0x44, tree_request, TreeRequest, control)                                     \
  KIND(0x45, group_create_reply, GroupCreateReply, control)                          \
  KIND(0x46, join_ack, JoinAck, control)                                             \
  KIND(0x47, join_refused, JoinRefused, control)                                     \
  KIND(0x48, leave, Leave, control)                                                  \
  KIND(0x49, orphaned, Orphaned, control)                                            \
  KIND(0x4a, root_path_update, RootPathUpdate, control)                              \
  KIND(0x4b, multicast, Multicast, bulk)                                             \
  KIND(0x4c, tree_heartbeat, TreeHeartbeat, control)                                 \
  KIND(0x4d, group_set_page, GroupSetPage, control)                                  \
  KIND(0x4e, publish_ack, PublishAck, control)                                       \
  KIND(0x4f, root_address, RootAddress, control)                                     \
  KIND(0x50, anycast_reply, AnycastReply, control)                                   \
  KIND(0x51, root_states, RootStates, control)                                       \
  KIND(0x52, root_states_ack, RootStatesAck, control)                                \
  KIND(0x53, tree_reply, TreeReply, control)                                         \
  KIND(0x54, root_state_request, RootStateRequest, control)                          \
  KIND(0x55, root_state_reply, RootStateReply, control)                              \
  KIND(0x56, relocation, Relocation, control)                                        \
  KIND(0x57, epoch_start, EpochStart, bulk)         /* ordered among multicasts */   \
  KIND(0x58, lost_up_to, LostUpTo, bulk)            /* ordered among multicasts */   \
  KIND(0x59, latest_position, LatestPosition, bulk) /* ordered after multicasts */   \
  KIND(0x5a, refill_request, RefillRequest, control)                                 \
  KIND(0x5b, multicast_ack, MulticastAck, control)                                   \
  KIND(0x5c, ack_request, AckRequest, control)                                       \
  KIND(0x5d, replica_digest, ReplicaDigest, control)                                 \
  KIND(0x5e, reply, Reply, bulk)                                                     \
  KIND(0x5f, reply_ack, ReplyAck, control)                                           \
  KIND(0x60, request_check, RequestCheck, control)                                   \
  KIND(0x61, request_cancel, RequestCancel, control)                                 \
  KIND(0x62, member_words, MemberWords, control)                                     \
  KIND(0x63, presence_update, PresenceUpdate, control)                               \
  KIND(0x64, last_request, LastRequest, control)                                     \
  KIND(0x65, last_reply, LastReply, bulk)                                            \
  KIND(0x67, access_update, AccessUpdate, control)                                   \
  KIND(0x68, access_claim, AccessClaim, control)                                     \
  KIND(0x69, group_change, GroupChange, control) /* routed only */                   \
  KIND(0x6a, group_change_reply, GroupChangeReply, control)                          \
  KIND(0x6b, credit_request, CreditRequest, bulk) /* must not overtake multicasts */ \
  KIND(0x6c, credit, Credit, control)                                                \
  KIND(0x6d, publish_held, PublishHeld, control)                                     \
  KIND(0x6e, stream_update, StreamUpdate, bulk) /* must not overtake multicasts */   \
  KIND(0x6f, plan_update, PlanUpdate, control)                                       \
  KIND(0x70, plan_report, PlanReport, control)                                       \
  KIND(0x71, chunk, Chunk, bulk)                                                     \
  KIND(0x72, chunk_request, ChunkRequest, control)                                   \
  KIND(0x73, chunk_barrier, ChunkBarrier, bulk)                                      \
  KIND(0x74, direct_call, DirectCall, control)                                       \
  KIND(0x75, direct_data, DirectData, bulk)                                          \
  KIND(0x76, recovery_data, RecoveryData, bulk)                                      \
  KIND(0x78, interest_data, InterestData, bulk)                                      \
  KIND(0x79, anycast_invitation, AnycastInvitation, control)                         \
  KIND(0x7a, anycast_offer, AnycastOffer, bulk)                                      \
  KIND(0x7b, anycast_receipt, AnycastReceipt, control)                               \
  KIND(0x7c, anycast_withdrawal, AnycastWithdrawal, control)                         \
  KIND(0x7d, gateway_data, GatewayData, bulk) /* handled by the gateway */

#define CANOPY_ENUMERATOR(number, kind, Type, traffic) kind = (number),
enum class Kind : std::uint8_t { none = 0, CANOPY_KINDS(CANOPY_ENUMERATOR) };
#undef CANOPY_ENUMERATOR

inline constexpr Kind first_scribe_kind = Kind::group_join;

struct KindInfo {
  Kind kind = Kind::none;
  std::string_view name;
  TrafficClass traffic = TrafficClass::control;
};

// What is known of a type of Message or RoutedBody. Every type has its line.
template <class T>
inline constexpr KindInfo kind_info;

#define CANOPY_KIND_INFO(number, kind, Type, traffic) \
  template <>                                         \
  inline constexpr KindInfo kind_info<Type>{Kind::kind, #Type, TrafficClass::traffic};
CANOPY_KINDS(CANOPY_KIND_INFO)
#undef CANOPY_KIND_INFO
#undef CANOPY_KINDS

// Carried under its own kind, whatever that is.
template <>
inline constexpr KindInfo kind_info<OpaqueBody>{Kind::none, "OpaqueBody"};

// The lines of a variant's types, in their order.
template <class Variant>
inline constexpr std::array<KindInfo, 0> kind_infos;
template <class... T>
inline constexpr std::array<KindInfo, sizeof...(T)> kind_infos<TaggedUnion<T...>>{kind_info<T>...};

namespace detail {
template <class Variant>
constexpr bool has_distinct_names() {
  const auto& infos = kind_infos<Variant>;
  for (std::size_t i = 0; i < infos.size(); ++i) {
    if (infos[i].name.empty()) return false;
    for (std::size_t j = 0; j < i; ++j) {
      if (infos[i].kind == infos[j].kind || infos[i].name == infos[j].name) return false;
    }
  }
  return true;
}
static_assert(has_distinct_names<Message::Base>() && has_distinct_names<RoutedBody::Base>());
}  // namespace detail

}  // namespace canopy::wire
