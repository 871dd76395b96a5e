// The commands of `canopy`. Each prints its result and returns the program's
// exit status; what goes wrong is thrown as Failure. `deadline` is when to stop
// waiting for the daemon.
#pragma once

#include <optional>
#include <string>

#include <boost/json/object.hpp>
#include <fmt/format.h>

#include <canopy/error.hpp>

#include "canopy/arguments.hpp"
#include "canopy/daemon/client.hpp"
#include "canopy/daemon/reconnector.hpp"
#include "canopy/failure.hpp"
#include "canopy/input/input.hpp"

namespace canopy::tools {

struct Context {
  Client& client;
  bool json = false;
  std::optional<Duration> timeout;
  Reconnector reconnector{client};

  InputLimit payload_limit() const;  // of the daemon

  // Of a command that is answered at once; now + --timeout, or 30 s.
  Client::Deadline deadline() const;
};

int run(Context& context, const StatusCommand& command);
int run(Context& context, const RingCommand& command);
int run(Context& context, const DoctorCommand& command);
int run(Context& context, const RouteCommand& command);
int run(Context& context, const GroupsCommand& command);
int list_all_groups(Context& context, const GroupsCommand& command);
int run(Context& context, const PeersCommand& command);
int run(Context& context, const TopCommand& command);
// Names the peers that are missing from a list of the whole cluster. Empty if it is complete.
std::string missing_peers_text(const boost::json::object& list);
int run(Context& context, const TreeCommand& command);
int run(Context& context, const ShutdownCommand& command);
int run(Context& context, const BackupCommand& command);
int run(Context& context, const CreateCommand& command);
int run(Context& context, const AccessCommand& command);
int run(Context& context, const DeleteCommand& command);
int run(Context& context, const JoinCommand& command);
int run(Context& context, const CallCommand& command);
inline int run(Context& context, const GroupCommand& command) {
  return command.run(context, command);
}
int run(Context& context, const PublishCommand& command);
int run(Context& context, const RequestCommand& command);
int run(Context& context, const ReplyCommand& command);
int run(Context& context, const QueueCommand& command);
int run(Context& context, const TopicCommand& command);
int run(Context& context, const BridgeCommand& command);
int run(Context& context, const MembersCommand& command);
// Asks no daemon.
int run(const TokenCommand& command, bool as_json);

// The cluster's name, which is the creator of groups named without one.
std::string cluster_name(Context& context);

// The group that a command line names, its creator filled in.
wire::GroupName group_of(Context& context, const std::string& text);
Id id_of(const wire::GroupName& group);

// The token matters only with --server.
control::Access access_of(Context& context, const wire::GroupName& group, const std::string& token);

// Runs one of the daemon's verbs. The group's name is empty for a verb that has none.
boost::json::object call_verb(Context& context, const std::string& verb,
                              const wire::GroupName& group, const std::string& token,
                              const boost::json::object& parameters = {});

// What `ask` returns; a failure of it names the group.
template <class Ask>
auto about(const std::string& group, const Ask& ask) {
  try {
    return ask();
  } catch (const UsageError&) {
    throw;
  } catch (const Failure& failure) {
    throw Failure(fmt::format("{}: {}", group, failure.what()), failure);
  }
}

// Like about(), for what needs the right to manage the group.
template <class Ask>
auto managing(const std::string& group, const Ask& ask) {
  try {
    return about(group, ask);
  } catch (const Failure& failure) {
    if (failure.code() != static_cast<unsigned>(errc::denied) ||
        std::string_view(failure.what()).find("needs a token with") != std::string_view::npos ||
        std::string_view(failure.what()).find("is reserved for") != std::string_view::npos)
      throw;
    throw Failure(fmt::format("{}. `canopy access` shows who manages the group. If that daemon is "
                              "gone, name this one or a token in --group-operators on every "
                              "daemon. Peers before 0.2.0 know no operators",
                              failure.what()),
                  failure);
  }
}

}  // namespace canopy::tools
