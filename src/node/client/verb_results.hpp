// Builds the requests for a daemon's verbs (clients/session/verbs.hpp), and reads their JSON
// results. Each function that reads one throws if a field is missing.
#pragma once

#include <span>

#include <boost/json/value.hpp>
#include <boost/system/result.hpp>

#include <canopy/access.hpp>
#include <canopy/census.hpp>
#include <canopy/error.hpp>
#include <canopy/inspect.hpp>

#include "overlay/wire/control_messages.hpp"

namespace canopy::client {

// The group's name is empty for a verb that has none.
control::RequestEnvelope verb_request(const std::string& verb, const GroupName& group,
                                      const std::string& token,
                                      const boost::json::object& parameters = {});

boost::json::value json_in(std::span<const control::AnswerEnvelope> answers);

// Applies one of the functions below to the answers. The error is errc::protocol.
template <class Read>
auto read_result(std::span<const control::AnswerEnvelope> answers, const Read& read)
    -> boost::system::result<std::invoke_result_t<Read, boost::json::value>> {
  try {
    return read(json_in(answers));
  } catch (const std::exception&) {
    return make_error_code(errc::protocol);
  }
}

// Also for a failure. `wanted` is what the creation has asked for.
CreateResult creation_in(const CreateOptions& wanted, const boost::json::value& result);
GroupDefinition definition_in(const GroupName& group, const boost::json::value& result);
GroupHistory history_in(const boost::json::value& result);
Retention retention_in(const boost::json::value& result);
PurgeResult purge_in(const boost::json::value& result);
MemberCount member_count_in(const boost::json::value& result);
NodeStatus status_in(const boost::json::value& result);
std::vector<Finding> findings_in(const boost::json::value& result);
Ring ring_in(const boost::json::value& result);
Route route_in(const boost::json::value& result);
Tree tree_in(const std::string& cluster, const boost::json::value& result);
std::vector<GroupInfo> groups_in(const std::string& cluster, const boost::json::value& result);
GroupList group_list_in(const std::string& cluster, const boost::json::value& result);
PeerList peer_list_in(const boost::json::value& result);

// Reads NAME or NAME@CREATOR, and fills in the default creator.
GroupName group_in(const std::string& cluster, const boost::json::value& result);

}  // namespace canopy::client
