// Reads the JSON results of a daemon's verbs (clients/session/verbs.hpp). Each function throws if a
// field is missing.
#pragma once

#include <boost/json/value.hpp>

#include <canopy/census.hpp>

namespace canopy::client {

Retention retention_in(const boost::json::value& result);
PurgeResult purge_in(const boost::json::value& result);
GroupList group_list_in(const std::string& cluster, const boost::json::value& result);
PeerList peer_list_in(const boost::json::value& result);

}  // namespace canopy::client
