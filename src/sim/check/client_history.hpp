// What the clients of a simulated cluster did and saw, and which faults there were. Plain values:
// PeerCluster writes them, and guarantee_checker.hpp judges them. Times are the simulation's.
#pragma once

#include <deque>
#include <map>
#include <set>
#include <string>
#include <vector>

#include <canopy/error.hpp>
#include <canopy/message.hpp>

#include "base/time.hpp"
#include "sim/engine/network.hpp"

namespace canopy::sim {

struct GroupRecord {
  GroupMode mode = GroupMode::best_effort;
  std::set<NodeIndex> admitted = {};  // the join list; empty if everybody may join
  std::string subjects = {};          // a pattern whose messages the log stores too
  std::uint64_t bytes_max = 0;        // the log's retention
  MonoTime created_at = {};
  bool waits_for_nobody = false;
};

enum class SendKind : std::uint8_t { publish, to_one, request, request_to_all };

// One message. Its number is its index in ClientHistory::sent, and starts its payload.
struct SentRecord {
  SendKind kind = SendKind::publish;
  NodeIndex node = 0;
  std::string name;
  MonoTime sent_at = {};
  bool waits = true;  // for a member that has room
  std::uint64_t sender = 0;
  std::string token = {};
  std::size_t client = 0;  // that has sent it, from 1; 0 for an application that embeds the peer
  MonoTime completed_at = never;
  unsigned completions = 0;
  bool may_repeat = false;  // its client has lost the daemon that had it, and has said so
  boost::system::error_code error = {};
  bool says_no_subscribers = false;
  std::uint64_t members = 0;                // that it has reached, with Ack::members
  std::uint64_t stored_at = 0;              // its position in a log
  std::vector<NodeIndex> answered_by = {};  // the root, the member that took it, or the responders

  bool acknowledged() const { return completions != 0 && !error; }
};

struct ReceivedRecord {
  std::size_t number = 0;
  MonoTime at = {};
  StreamPosition position = {};
  NodeIndex node = 0;  // the subscriber's at that time
};

// A Lost or a Gap event.
struct LossRecord {
  std::uint64_t count = 0;  // 0 if it is unknown
  MonoTime at = {};
  LossCause cause = LossCause::unknown;
  std::uint64_t first = 0;  // of a Gap
};

struct SyncRecord {
  SyncState state = SyncState::caught_up;
  MonoTime at = {};
  std::size_t messages_before = 0;
  std::size_t losses_before = 0;
};

// One subscriber, including the subscriptions with which it has resumed.
struct SubscriberRecord {
  NodeIndex node = 0;
  std::string name;  // or pattern
  std::string queue_group = {};
  std::string token = {};
  bool replays = false;  // it reads a log from the earliest message
  bool responds = false;
  bool takes_to_one = true;
  bool may_drop = false;      // its queue and flow policy allow it to lose messages
  bool is_unawaited = false;  // its policy is `drop`, so nobody waits for its peer's link
  bool is_slow = false;       // it may read a message seconds after its peer has got it
  bool is_live_only = false;  // its subscription has had another mode than durable
  bool has_resumed = false;
  bool is_native = true;
  bool is_client = false;  // of a daemon, whose crash it survives
  bool is_remote = false;  // a client that lacks its daemon's rights
  MonoTime asked_at = {};
  MonoTime joined_at = never;
  MonoTime ended_at = never;
  std::vector<MonoTime> late_returns = {};  // when it joined after more than the promised absence
  boost::system::error_code error = {};     // that failed the join or ended the subscription
  std::vector<ReceivedRecord> received = {};
  std::vector<LossRecord> losses = {};
  std::vector<SyncRecord> syncs = {};
  std::set<std::size_t> died_with = {};  // the messages in its queue when its peer was killed
};

enum class FaultKind : std::uint8_t { start, stop, kill, pause, cut, bad_links };

struct FaultRecord {
  FaultKind kind = FaultKind::kill;
  std::vector<NodeIndex> nodes;  // of a cut, one side
  MonoTime from = {};
  MonoTime until = {};

  bool is_failure() const { return kind > FaultKind::stop; }
};

struct ClientHistory {
  std::map<std::string, GroupRecord> groups;  // those that were created
  std::set<NodeIndex> gateways;
  bool trees_keep_shape = false;  // without path collapse and relay plans
  bool diverts_routes = false;    // every name counts as busy, and may leave its routes
  std::vector<SentRecord> sent;
  std::deque<SubscriberRecord> subscribers;
  std::vector<FaultRecord> faults;
  std::map<std::size_t, MonoTime> clients_ended;  // by a stop or a crash
  std::vector<MonoTime> client_crashes;
  std::uint64_t work_counted_lost = 0;  // work.discarded and work.unassigned of all processes
};

}  // namespace canopy::sim
