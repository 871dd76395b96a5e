// What a node's own members get from Scribe, and what its host has to know of
// the ring. Called on the overlay's thread, when the protocol is at rest:
// implementations may call Scribe.
#pragma once

#include <array>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <boost/system/error_code.hpp>

#include <canopy/error.hpp>

#include "base/id.hpp"
#include "overlay/scribe/common/access_control.hpp"
#include "overlay/scribe/common/name_memory.hpp"
#include "overlay/scribe/common/order_item.hpp"
#include "overlay/wire/log_labels.hpp"
#include "overlay/wire/message.hpp"

namespace canopy::scribe {

class PathCarrier;
namespace recovery {
struct Mark;
struct Page;
struct SurveyReply;
}  // namespace recovery

// The members of a group, as those who watch it are told.
struct Presence {
  std::uint32_t members = 0;
  bool complete = false;             // about so many, if not
  wire::MemberChanges changes = {};  // since the time before
};

// What the subscribers of one group can take of anycasts, or of requests to one member.
struct AnycastRoom {
  std::uint32_t messages = UINT32_MAX;  // an upper bound: Events::anycast may still refuse
  std::uint32_t backlog = 0;            // unprocessed anycasts of the least loaded one with room
  std::uint32_t unprocessed = 0;        // of all together
  bool has_responders = true;           // or takers of anycasts; with or without room
  bool holds_requests = false;          // see Events::hold_request()
};

// Consecutive messages of a batch that have consecutive positions in a log.
struct StoredRun {
  std::uint32_t count = 0;
  wire::Position last = {};
  bool repeated = false;     // the log had their publish ids, and these are the earlier positions
  std::uint64_t holder = 0;  // as in wire::Publish
  bool is_refused = false;   // they are repeated, but the log has other messages with their ids
};

class Events : public NameMemory {
 public:
  // A multicast for a group that this node is a member of. If it has an asker, the
  // host then says how many replies there will be, by Scribe::expect_replies().
  virtual void multicast(const wire::Multicast& message) = 0;
  // Whether this node's member acknowledges a tracked multicast only with Scribe::acknowledge(),
  // instead of on arrival. Must not call Scribe.
  virtual bool defers_ack(const wire::Multicast& /*message*/) { return false; }
  // The groups of the next multicasts, or null. It is only a hint for the processor's cache.
  using Upcoming = std::array<const Id*, 5>;
  virtual void prefetch(const Upcoming& /*groups*/) {}
  // In an ordered group: these would come now, and cannot be got any more.
  virtual void gap(const Id& /*group*/, const Missed& /*missed*/) {}
  // In a best-effort group: messages did not arrive. A count of 0 means that the number is unknown.
  virtual void lost(const Id& /*group*/, std::uint64_t /*count*/, LossCause /*cause*/) {}

  // Follows lost(), if that has reported the messages of this stream up to this index.
  virtual void passed_over(const Id& /*group*/, const recovery::Mark& /*end*/) {}

  // An item from before this node's history, in answer to Scribe::replay().
  virtual void replayed(const OrderItem& /*item*/) {}
  // The answers to Scribe::survey() and Scribe::fetch(). A reply with the number 0 is only news.
  virtual void surveyed(const Id& /*group*/, const recovery::SurveyReply& /*reply*/) {}
  virtual void fetched(const Id& /*group*/, const recovery::Page& /*page*/, MonoTime /*made_at*/) {}

  // A publish to a durable group is stored before it is multicast. stores() says whether the group
  // is known to be durable. store() returns false if this host has no access to storage; otherwise
  // it later reports the positions of all messages, in the order of the calls, or
  // errc::unsupported if the group is not durable after all. Neither may call Scribe.
  using Stored = std::function<void(boost::system::error_code, std::span<const StoredRun>)>;
  virtual bool stores(const Id& /*group*/, const wire::GroupName& /*name*/) { return false; }
  virtual bool store(const wire::Publish& /*publish*/, wire::LogLabels&& /*labels*/,
                     const Stored& /*done*/) {
    return false;
  }
  // The gateway through which store() reaches the log, if it is known. Must not call Scribe.
  virtual PeerRef log_gateway(const Id& /*group*/) { return {}; }

  // Whether publishers may bypass roots, which they may not while a peer limits rates. Must not
  // call Scribe.
  virtual bool allows_direct_paths() { return false; }
  // Whether other peers may have direct paths. One that is starting cannot rule that out.
  virtual bool expects_direct_paths() { return false; }
  // Null if the host has none.
  virtual PathCarrier* carrier() { return nullptr; }
  // Asks for a call of Scribe::end_turn() once the work that is ready now has been done.
  virtual void request_end_of_turn() {}

  // A child started or stopped lagging. These three must not call Scribe.
  virtual void child_lagging(const wire::GroupName& /*group*/, PeerRef /*child*/,
                             bool /*lagging*/) {}
  // This node's publishes have waited for seconds on the link to their group's root.
  virtual void root_is_slow(const wire::GroupName& /*group*/, PeerRef /*root*/) {}
  virtual std::vector<SlowConsumer> slow_subscribers(const Id& /*group*/) { return {}; }
  // How many messages have reached this node without the group's tree.
  virtual std::uint64_t routed_messages(const Id& /*group*/) { return 0; }
  // With `notify`, the host calls Scribe::resume_anycasts() once there may be more room.
  virtual AnycastRoom anycast_room(const Id& /*group*/, bool /*wants_reply*/, bool /*notify*/) {
    return {};
  }
  // The group's members have changed, and this node watches them; the first time, how
  // many there are.
  virtual void presence(const Id& /*group*/, const Presence& /*presence*/) {}
  // An anycast reached this node, a member: whether it takes it; if it wants a
  // reply, one has to follow. Must not call Scribe.
  virtual bool anycast(const wire::Anycast& message) = 0;
  // The same for up to `count` messages from the front of a batch that wants no reply. Returns how
  // many were taken, or nothing if they are to be offered singly.
  virtual std::optional<std::uint32_t> anycast_batch(const wire::AnycastOffer& /*batch*/,
                                                     std::uint32_t /*count*/) {
    return std::nullopt;
  }
  // As anycast(), for a request that a busy responder is to get as soon as it is free. Until then,
  // take_back_request() removes it and returns true. Neither may call Scribe.
  virtual bool hold_request(const wire::Anycast& /*request*/) { return false; }
  virtual bool take_back_request(const wire::MessageId& /*id*/) { return false; }
  // Nobody waits for what has not been replied yet to this request.
  virtual void request_over(const wire::MessageId& /*id*/, boost::system::error_code /*reason*/) {}
  // This member's group has a new access list. The host ends the subscriptions that have lost their
  // right, and returns the key by which the others may stay, if any. Must not call Scribe.
  virtual TokenKey rights_changed(const Id& /*group*/, const wire::Grant& /*before*/,
                                  const wire::Grant& /*now*/) {
    return nullptr;
  }
  // The membership is over although nobody left: denied, no_such_group (it was
  // deleted), name_conflict.
  virtual void detached(const Id& group, boost::system::error_code reason) = 0;
  // Config::keeps_states: the state is to be on disk, in place of what is there of
  // this group; Scribe::written says that it is. Or is not to be there any more.
  virtual void keep_state(const wire::GroupState& /*state*/) {}
  virtual void forget_state(const Id& /*group*/) {}
  // This node is, or was, one of two roots of a group, and something that one of them had is
  // not kept: `what`, in words for people.
  virtual void root_state_lost(const wire::GroupName& /*group*/, const std::string& /*what*/) {}
  // What Scribe::root_state() returns for the group may have changed. Must not call Scribe.
  virtual void root_state_changed(const Id& /*group*/) {}
  // Whether a log captures the name, which then counts as created. Must not call Scribe.
  virtual bool is_log_subject(const wire::GroupName& /*name*/) { return false; }
  virtual void interest_data(PeerRef /*from*/, const wire::InterestData& /*data*/) {}
  // Only what a third peer has relayed comes this way.
  virtual void gateway_data(PeerRef /*from*/, const wire::GatewayData& /*data*/) {}
  // As in pastry::Application.
  virtual void join_stalled(std::string_view /*reason*/) {}
  virtual void superseded(PeerRef /*by*/) {}

 protected:
  ~Events() = default;
};

}  // namespace canopy::scribe
