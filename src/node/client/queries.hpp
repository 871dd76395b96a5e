// The operations of Node that manage groups or inspect the cluster, as calls to a client's daemon.
// Where a peer would describe itself, they describe that daemon. For the node's thread.
#pragma once

#include <boost/json/object.hpp>

#include <canopy/census.hpp>

#include "node/client/client.hpp"

namespace canopy::client {

void create(Client& client, const GroupName& group, GroupMode mode, Done<> done);
void create_with(Client& client, const GroupName& group, const CreateOptions& options,
                 Done<CreateResult> done);
void access(Client& client, const GroupName& group, Done<GroupDefinition> done);
// `secret` is a token, which a remote client may need.
void access_with(Client& client, const GroupName& group, const std::string& secret,
                 Done<GroupDefinition> done);
void set_access(Client& client, const GroupName& group, std::uint64_t version,
                const AccessList& list, const std::string& secret, Done<GroupDefinition> done);
void delete_group(Client& client, const GroupName& group, const std::string& secret, Done<> done);
void status(Client& client, Done<NodeStatus> done);
void diagnose(Client& client, Done<std::vector<Finding>> done);
void ring(Client& client, Done<Ring> done);
void groups(Client& client, Done<std::vector<GroupInfo>> done);
void tree(Client& client, const GroupName& group, const std::string& secret, Done<Tree> done);
void member_count(Client& client, const GroupName& group, const std::string& secret,
                  Done<MemberCount> done);
void route(Client& client, const Key& key, Done<Route> done);
// Only whether it was created, and who may publish. It needs fewer rights than access().
void restrictions(Client& client, const GroupName& group, Done<GroupDefinition> done);

// Any verb, with its JSON result. The group's name is empty for a verb that has none. It is not
// repeated if its connection ends.
void call_verb(Client& client, const std::string& verb, const GroupName& group,
               const std::string& secret, const boost::json::object& parameters,
               Done<boost::json::object> done);

// For NodeRef::run().
void perform(Client& client, const detail::CommitQuery& query, Done<> done);
void perform(Client& client, const detail::HistoryQuery& query, Done<GroupHistory> done);
void perform(Client& client, const detail::RetentionQuery& query, Done<Retention> done);
void perform(Client& client, const detail::PurgeQuery& query, Done<PurgeResult> done);
void perform(Client& client, const GroupListOptions& query, Done<GroupList> done);
void perform(Client& client, detail::PeerListQuery /*query*/, Done<PeerList> done);

}  // namespace canopy::client
