// Creates, changes and deletes restricted groups in a PeerCluster, and keeps a model of what the
// cluster has acknowledged. Every answer is compared with the model.
//
// Calls return at once, and complete while the cluster runs. A group has one call at a time. After
// a change without an acknowledgement, either result is right, and the group is not changed again.
// The model must live for as long as the cluster runs.
//
// A caller that cuts or empties the ring calls observe() regularly. The model then compares
// definitions only while the ring is whole. A change binds every peer once it has succeeded.
#pragma once

#include <canopy/access.hpp>

#include "sim/check/checkers.hpp"
#include "sim/cluster/peer_cluster.hpp"

namespace canopy::sim {

// A group between two changes. The default value stands for a name without a group.
struct GroupVersion {
  GroupMode mode = GroupMode::best_effort;
  std::string token = {};     // Joins and publishes need it, unless it is empty.
  bool has_subjects = false;  // The log also stores the names that match "NAME.*".
  MonoTime created_at = {};
};

class GroupModel {
 public:
  // Rings have exchanged their definitions once they have been merged for this long.
  static constexpr std::chrono::seconds learning_time{8};
  // observe() is due this often, and after every fault.
  static constexpr std::chrono::milliseconds observation_interval{250};

  GroupModel(PeerCluster& cluster, std::size_t groups);

  static std::string name_of(std::size_t group) { return "g" + std::to_string(group); }
  std::size_t size() const { return groups_.size(); }
  std::uint64_t acknowledged_changes() const { return acknowledged_; }

  // Creates the group, or replaces its access list. Only `node` and a new token may then join.
  // With a `wish`, its token decides instead, and a new group also gets its mode and subjects.
  void define(NodeIndex node, std::size_t group, const std::optional<GroupVersion>& wish = {});
  void remove(NodeIndex node, std::size_t group);
  // Tries to create an existing restricted group with open rights, which must change nothing.
  void create_as_stranger(NodeIndex node, std::size_t group);
  // The join must fail unless one of the group's lists has named the node.
  void join(NodeIndex node, std::size_t group, const SubscriberSetup& setup = {});
  // Runs the cluster until the calls of running peers have completed.
  void await_calls();

  // Notes which peers are in one ring.
  void observe();
  // Whether all peers have been in one ring for `learning_time`.
  bool is_whole() const { return is_whole_; }
  std::size_t ring_size(NodeIndex node) const;
  bool surely_exists(std::size_t group) const;
  // The latest acknowledged version, or the one that was in force `age` changes before it.
  const GroupVersion& version(std::size_t group, std::size_t age = 0) const;
  // The versions that any peer may have acted on in that time, the oldest first.
  std::vector<GroupVersion> possible_versions(std::size_t group, MonoTime from,
                                              MonoTime until) const;

  // The copies that the closest lasting peers lack or have in an old version. It sends nothing.
  std::size_t missing_copies();
  // Asks for every group through the node, and returns all differences that were ever seen.
  Findings compare(NodeIndex node);

 private:
  // Identifies a version of an access list. 0 stands for a group that does not exist.
  using Revision = std::uint32_t;
  struct Change {
    GroupVersion version = {};
    MonoTime begun_at = {};
    MonoTime in_force_at = never;  // It stays `never` without an acknowledgement.
  };
  struct Group {
    Revision acknowledged = 0;
    std::optional<Revision> attempted;
    bool was_created = false;
    NodeIndex caller = no_node;
    std::set<NodeIndex> admitted;
    GroupMode mode = GroupMode::best_effort;
    std::vector<Change> changes{1};  // The first stands for the time before the group's creation.

    bool allows(Revision revision) const {
      return revision == acknowledged || revision == attempted;
    }
  };

  bool begin_change(NodeIndex node, std::size_t group);
  void end_change(std::size_t group, boost::system::error_code error);
  AccessList next_list(NodeIndex node, std::size_t group);
  CreateOptions attempt(NodeIndex node, std::size_t group, const std::optional<GroupVersion>& wish);
  void observe_rings();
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
  // For each pair of nodes, since when they are in one ring. It is `never` while they are apart.
  std::vector<std::vector<MonoTime>> together_since_;
  bool is_whole_ = true;
};

}  // namespace canopy::sim
