// Creates, changes and deletes restricted groups in a PeerCluster, and keeps a model of what the
// cluster has acknowledged. Every answer is compared with the model.
//
// Calls return at once, and complete while the cluster runs. A group has one call at a time. After
// a change without an acknowledgement, either result is right, and the group is not changed again.
// The model must live for as long as the cluster runs.
#pragma once

#include <canopy/access.hpp>

#include "sim/check/checkers.hpp"
#include "sim/cluster/peer_cluster.hpp"

namespace canopy::sim {

class GroupModel {
 public:
  GroupModel(PeerCluster& cluster, std::size_t groups);

  static std::string name_of(std::size_t group) { return "g" + std::to_string(group); }
  std::size_t size() const { return groups_.size(); }
  std::uint64_t acknowledged_changes() const { return acknowledged_; }

  // Creates the group, or replaces its access list. Only `node` and a new token may then join.
  void define(NodeIndex node, std::size_t group);
  void remove(NodeIndex node, std::size_t group);
  // The join must fail unless one of the group's lists has named the node.
  void join(NodeIndex node, std::size_t group, const SubscriberSetup& setup = {});
  // Runs the cluster until the calls of running peers have completed.
  void await_calls();

  // The copies that the closest lasting peers lack or have in an old version. It sends nothing.
  std::size_t missing_copies();
  // Asks for every group through the node, and returns all differences that were ever seen.
  Findings compare(NodeIndex node);

 private:
  // Identifies a version of an access list. 0 stands for a group that does not exist.
  using Revision = std::uint32_t;
  struct Group {
    Revision acknowledged = 0;
    std::optional<Revision> attempted;
    bool was_created = false;
    NodeIndex caller = no_node;
    std::set<NodeIndex> admitted;

    bool allows(Revision revision) const {
      return revision == acknowledged || revision == attempted;
    }
  };

  bool begin_change(NodeIndex node, std::size_t group);
  void end_change(std::size_t group, boost::system::error_code error);
  AccessList next_list(NodeIndex node, std::size_t group);
  // Calls `then` afterwards if the group is as the model says.
  void look_up(NodeIndex node, std::size_t group,
               const std::function<void(const GroupDefinition&)>& then);
  void report(std::size_t group, std::string_view what);

  PeerCluster& cluster_;
  std::vector<Group> groups_;
  std::vector<std::pair<std::size_t, const VirtualSubscriber*>> joins_;
  Revision last_revision_ = 0;
  std::uint64_t acknowledged_ = 0;
  Findings findings_;
};

}  // namespace canopy::sim
