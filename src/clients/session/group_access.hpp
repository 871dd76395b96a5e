// Applies groups' access lists to remote clients.
//
// The overlay checks only the daemon, which may be listed as a peer or may have joined with another
// client's token. So this class fetches the list from the group's root, and allows a client only
// what is open to anyone or granted to its own group token. Concurrent checks of a group share a
// lookup. Used on the node's executor only.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include <canopy/node.hpp>

#include "base/fifo.hpp"
#include "base/time.hpp"
#include "clients/session/tokens.hpp"
#include "io/timer_queue.hpp"

namespace canopy::clients {

enum class GroupRight : std::uint8_t { join, publish, inspect, manage };

enum class Freshness : std::uint8_t {
  current,  // the list is fetched after the call
  recent,   // a list fetched within the last second may allow; such checks complete in order
};

class GroupAccess {
 public:
  using Handler = std::function<void(boost::system::error_code)>;

  GroupAccess(Node& node, const node::TimerQueue& clock) : node_(node), clock_(clock) {}

  // Completes with success, errc::denied or the error of the lookup, possibly within the call.
  void check(const GroupName& group, GroupRight right, const std::string& token,
             Freshness freshness, Handler done);

  // For a definition that the caller has just fetched.
  bool may_manage(const Client& client, const GroupDefinition& group, const std::string& token);

  // As in NodeOptions::group_operators.
  void set_operators(Grant operators) { operators_ = std::move(operators); }
  // Whether the client has an operator's token, or the admin right at a daemon that is an operator.
  // It may then manage and inspect every group, if the group's root agrees.
  bool is_operator(const Client& client, const std::string& token);
  bool exempts(const Client& client, GroupRight right, const std::string& token) {
    return (right == GroupRight::manage || right == GroupRight::inspect) &&
           is_operator(client, token);
  }

  void expire(MonoTime now);

 private:
  struct Check {
    GroupRight right;
    std::string token;
    Handler done;
  };
  struct Entry {
    AccessList list;
    MonoTime expires{};
    bool fetching = false;
    std::vector<Check> this_lookup;
    std::vector<Check> next_lookup;
  };

  bool allows(const AccessList& list, GroupRight right, const std::string& token);
  void fetch(const GroupName& group, Entry& entry);
  void start_lookups();
  bool lists_token(const Grant& grant, const std::string& token);
  void fetched(const GroupName& group, boost::system::error_code error, AccessList list);

  Node& node_;
  const node::TimerQueue& clock_;
  Grant operators_{.everybody = false};
  std::map<GroupName, Entry> entries_;
  std::map<std::string, TokenId> keys_;  // deriving a public key is slow
  Fifo<GroupName> queued_;
  std::size_t lookups_ = 0;
};

}  // namespace canopy::clients
