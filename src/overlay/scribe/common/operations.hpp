// How Scribe's operations end. Completions are called on the overlay's thread,
// never from within the call that started the operation, exactly once.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include <boost/system/error_code.hpp>

#include "base/peer.hpp"
#include "base/time.hpp"
#include "overlay/scribe/common/access_control.hpp"
#include "overlay/wire/log_labels.hpp"
#include "overlay/wire/scribe_messages.hpp"

namespace canopy::scribe {

struct PublishOutcome {
  boost::system::error_code error;
  wire::MessageId id = {};  // zero if the message never left for want of room or size
  PeerRef root = {};        // empty if not known (ack none)
  std::uint64_t epoch = 0;
  std::uint64_t sequence = 0;
  wire::Reach reach = {};                   // ack members
  Duration retry_after = Duration::zero();  // errc::limit: then there is room at the root
  // The outcome covers `count` messages of the batch from index `offset`. `id` and `sequence` are
  // those of the first.
  std::uint32_t offset = 0;
  std::uint32_t count = 1;
  bool persisted = false;
  bool no_members = false;
  bool without_group = false;
  bool recoverable = false;    // members that lack it can fetch it from this node
  bool duplicate = false;      // the log had these publish ids already
  std::string stored_in = {};  // as in PublishResult
  bool only_stored = false;    // the multicast has failed
  bool bypassed_root = false;  // as in PublishResult
  // As in wire::PublishAck.
  bool members_missing = false;
};

// What a publish does while its group is out of reach (publish/publisher_outages.cpp).
enum class OutagePolicy : std::uint8_t {
  fail,
  wait,            // until its timeout
  extend_timeout,  // wait for up to Config::retention
};

struct PublishTerms {
  // ack members: zero: Config::tracked_timeout; child_expiry at the most. Begins anew when
  // it is the message's turn, if it had to wait for that (publish_lines.hpp).
  Duration within = Duration::zero();
  TokenKey key = nullptr;  // where the group's access list asks for one
  // Not 0: once one of those with the same number has failed, later ones are not sent
  // (publish_chains.hpp). One that nobody waits for fails unnoticed and breaks nothing.
  std::uint64_t chain = 0;
  MonoTime replies_until{};  // of a request (asker.hpp)
  // Messages in the body (overlay/wire/batch.hpp). A batch may complete in several parts.
  std::uint32_t count = 1;
  // Called now and then while the publish waits for credit. Must not call Scribe.
  std::function<void()> on_wait = nullptr;
  bool in_filters = false;  // as in wire::Publish
  // For delivery::Distributor, as in PublishOptions.
  std::uint64_t origin = 0;
  std::string only_queue = {};
  // For a durable group. With names, the batch is stored without asking the root for the mode.
  wire::LabelsRef labels = nullptr;
  // With `only_queue`: a member has left these messages behind, so they were admitted before.
  bool handed_back = false;
  std::uint64_t sender = 0;    // as in PublishOptions
  bool expects_reply = false;  // the same
  bool unhurried = false;      // the same
  bool in_routes = false;      // as in wire::Publish
  // While it returns false, the publish waits for Scribe::resume_publishing().
  std::function<bool()> may_leave = nullptr;
  OutagePolicy outage = OutagePolicy::fail;
  bool is_listed = false;  // the interest table shows that the group exists
};

// What the definition of a durable group has beside its mode. See wire::GroupState.
struct LogDefinition {
  std::uint64_t first_store = 0;
  std::string first_gateway = {};
  Buffer subjects = {};
  std::string created_by = {};  // in any mode
  std::uint64_t created_ms = 0;
};

// Of a create. `mode`: the group's, also where that is the error.
struct CreateOutcome {
  bool existed = false;  // it was there already, with an access list of its own
  wire::GroupMode mode = wire::GroupMode::best_effort;
};

// What a group's root knows of its members.
struct MemberCount {
  std::uint32_t members = 0;
  bool complete = false;  // else about so many
};

// When no member is willing: how long to wait for one.
enum class Patience : std::uint8_t {
  none,
  while_busy,      // until the deadline, but only while there are members
  until_deadline,  //
};

struct AnycastTerms {
  Duration within = Duration::zero();  // zero: Config::request_timeout
  Patience patience = Patience::none;
  TokenKey key = nullptr;  // where the group's access list asks for one
  // Messages in the body (overlay/wire/batch.hpp). A batch may complete in several parts.
  std::uint32_t count = 1;
  // If not 0, it names a sender that keeps a window of messages in flight. Their time starts again
  // when members take earlier ones, which is reported by an outcome with a count of 0.
  std::uint64_t stream = 0;
};

struct AnycastOutcome {
  boost::system::error_code error;
  wire::MessageId id;  // zero if it never left
  PeerRef member;      // that took the message
  // The outcome covers `count` messages of the batch from index `offset`. `id` is the first one's.
  std::uint32_t offset = 0;
  std::uint32_t count = 1;
};

struct RequestTerms {
  bool to_all = false;                       // members; else to one
  Duration within = Duration::zero();        // zero: Config::reply_timeout
  Patience patience = Patience::while_busy;  // to one
  // To all: complete after so many that say that all went well; 0: as many as come.
  std::size_t replies = 0;
  std::size_t replies_max = 1000;  // kept; more are counted as dropped
  std::size_t bytes_max = std::size_t{16} << 20;
  TokenKey key = nullptr;  // where the group's access list asks for one
  // To all: do not wait until the deadline for parts of the tree that are known to be lost.
  bool reachable_only = false;
};

struct GivenReply {
  PeerRef from;
  std::uint32_t status = 0;
  Buffer body;
};

struct RequestOutcome {
  boost::system::error_code error;
  wire::MessageId id;  // zero if it never left
  std::vector<GivenReply> replies;
  std::optional<std::uint64_t> members;  // to all: that have got it, once that is known
  bool complete = false;                 // no further reply would have come
  std::uint64_t declined = 0;            // by subscribers
  std::uint64_t dropped = 0;             // replies, for want of room
  bool responder_left = false;           // one has declined only because it stopped
};

using Completion = std::function<void(boost::system::error_code)>;
using PublishCompletion = std::function<void(const PublishOutcome&)>;
using AnycastCompletion = std::function<void(const AnycastOutcome&)>;
using RequestCompletion = std::function<void(const RequestOutcome&)>;
using CreateCompletion = std::function<void(boost::system::error_code, const CreateOutcome&)>;
// The group as it is; nothing but its defaults where there is none.
using StateCompletion = std::function<void(boost::system::error_code, const wire::GroupState&)>;
using MemberCountCompletion = std::function<void(boost::system::error_code, MemberCount)>;
// Nothing: nobody who was asked has one, or there is an error.
using LastCompletion =
    std::function<void(boost::system::error_code, const std::optional<wire::Multicast>&)>;
using TreeCompletion = std::function<void(boost::system::error_code, const wire::TreeReply&)>;

}  // namespace canopy::scribe
