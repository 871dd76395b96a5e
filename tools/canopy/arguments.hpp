// The command line of `canopy`, taken apart.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include <canopy/durable.hpp>
#include <canopy/flow.hpp>

#include "base/id.hpp"
#include "base/time.hpp"
#include "canopy/access_arguments.hpp"
#include "canopy/commands/ca/ca.hpp"
#include "canopy/queues/bridge_arguments.hpp"
#include "canopy/queues/queue_arguments.hpp"
#include "canopy/queues/topic_arguments.hpp"
#include "canopy/request_arguments.hpp"
#include "node/client/connection/server_address.hpp"
#include "overlay/wire/content.hpp"
#include "overlay/wire/scribe_messages.hpp"

namespace canopy::tools {

struct StatusCommand {
  bool counters = false;
};
struct RingCommand {
  std::vector<std::string> forget;
};
struct DoctorCommand {
  bool strict = false;
};
struct RouteCommand {
  std::optional<Id> key;
  std::optional<std::string> name;   // the key is its hash
  std::optional<std::string> group;  // the key is the group's id
};
struct CreateCommand {
  std::string group;
  wire::GroupMode mode = wire::GroupMode::best_effort;
  AccessChanges access;
  std::string token;
  std::optional<FlowPolicy> flow;
  std::optional<std::chrono::milliseconds> max_age;
  std::optional<std::uint64_t> max_size;
  std::vector<std::string> subjects;
};
struct JoinCommand {
  std::vector<std::string> groups;
  std::uint64_t count = 0;  // 0: no end
  std::string token;
  bool presence = false;
  bool last = false;
  bool no_anycast = false;
  bool standby = false;  // it takes --to-one messages only if no other subscriber does
  std::optional<FlowPolicy> flow;
  bool fail_on_loss = false;
  bool pattern = false;
  std::uint64_t prefetch = 0;  // 0: no limit
  RawOptions raw;
  std::string name;
  std::optional<ReplayStart> from;
  std::string consumer;
  std::string queue_group;
  bool at_most_once = false;
  bool no_positions = false;
  std::string filter;
  bool until_end = false;
  std::optional<ReplayStart> until;  // the last position, or the first time that is left out
  std::optional<std::string> exec;
};
struct PublishCommand {
  std::string group;
  std::string text;  // "-": from standard input
  bool lines = false;
  wire::Headers headers;
  wire::AckMode ack = wire::AckMode::root;
  std::uint64_t require = 0;  // members that are to have it; 0: no matter
  std::string token;
  bool to_one = false;  // member, in place of all
  bool wait = false;    // to one: until a member has room
  bool allow_empty = false;
  bool require_storage = false;
  std::string key;
  std::string id;
};
struct Context;
// A command about one group, whose file declares its further options and runs it.
struct GroupCommand {
  using Run = std::function<int(Context&, const GroupCommand&)>;
  std::string group;
  std::string token;
  Run run;
};
struct CallCommand {
  std::string verb;
  std::string group;
  std::vector<std::string> parameters;  // NAME=VALUE
  std::string group_token;
};
struct GroupsCommand {
  bool all = false;
  std::string prefix = {};
  std::string token = {};
};
struct PeersCommand {};
struct TopCommand {
  std::string pattern;
  std::uint64_t limit = 10;
  Duration interval = std::chrono::seconds(1);
  bool once = false;
  bool watch = false;
  std::string token;
};
struct TreeCommand {
  std::string group;
  bool dot = false;
  std::string token = {};
};
struct MembersCommand {
  std::string group;
  bool watch = false;
  std::string token = {};
};
struct ShutdownCommand {};
struct BackupCommand {
  std::string directory;
};

using Command =
    std::variant<StatusCommand, RingCommand, RouteCommand, CreateCommand, JoinCommand,
                 PublishCommand, GroupsCommand, PeersCommand, TreeCommand, ShutdownCommand,
                 RequestCommand, ReplyCommand, QueueCommand, BridgeCommand, AccessCommand,
                 DeleteCommand, TokenCommand, MembersCommand, BackupCommand, DoctorCommand,
                 CaCommand, GroupCommand, CallCommand, TopicCommand, TopCommand>;

struct Arguments {
  std::string control;                          // the socket's path
  std::optional<client::ServerAddress> server;  // in its place
  bool json = false;
  std::optional<Duration> timeout;
  Duration reconnect = std::chrono::seconds(10);
  Command command;
};

// Nothing after --help and --version, which it prints. Throws UsageError.
std::optional<Arguments> parse_arguments(int argc, const char* const* argv);

// "NAME" or "NAME@CREATOR"; the creator stays empty if there is none.
wire::GroupName parse_group(const std::string& text);

}  // namespace canopy::tools
