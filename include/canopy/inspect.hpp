// What a node tells of itself, the ring and the trees. Plain values, snapshots
// of a moment: a ring or a tree is read from many peers one after the other.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include <canopy/flow.hpp>
#include <canopy/key.hpp>
#include <canopy/message.hpp>
#include <canopy/route_state.hpp>

namespace canopy {

struct PeerInfo {
  Key id;
  std::string name;
  std::vector<std::string> addresses;  // HOST:PORT, in the order in which to dial them
  std::uint64_t incarnation = 0;
  std::string zone;
  friend bool operator==(const PeerInfo&, const PeerInfo&) = default;
};

enum class NodeState : std::uint8_t {
  created,    // async_start was not called yet
  joining,    // looks for a seed, or is between seed and ring
  active,     // a full member of the ring
  departing,  // hands over and says goodbye
  stopped,
};
const char* to_string(NodeState state) noexcept;

// A number that only grows.
struct Counter {
  std::string name;
  std::uint64_t value = 0;
};

struct NodeStatus {
  PeerInfo self;
  NodeState state = NodeState::created;
  std::string cluster;       // its name
  std::string cluster_uuid;  // empty until founded or joined
  bool founded = false;      // by this node, in this run
  unsigned digit_bits = 0;
  unsigned leaf_set_size = 0;
  std::chrono::milliseconds uptime{};
  std::vector<PeerInfo> leaves;  // each once, clockwise from this node
  std::size_t table_entries = 0;
  std::size_t neighbors = 0;
  std::size_t links = 0;   // connected
  std::size_t groups = 0;  // in whose tree this node is
  std::size_t subscriptions = 0;
  std::vector<Counter> counters;
  // Neighbours that have failed or not returned, and were neither replaced nor forgotten.
  std::size_t missing_neighbors = 0;
  bool in_minority = false;  // more neighbours are missing than present
  // The node is in a minority, or has not met a majority of its cluster since its start.
  bool rights_may_be_stale = false;
  std::chrono::milliseconds stale_for{};  // how long that has been so
};

// One result of Node::async_diagnose.
struct Finding {
  enum class Severity : std::uint8_t { ok, warning, error };

  std::string check;  // such as ring, outbound, certificate, settings, loss or limit
  Severity severity = Severity::ok;
  std::string message;
  std::string remedy = {};  // empty if the severity is ok
};
const char* to_string(Finding::Severity severity) noexcept;

struct Ring {
  std::vector<PeerInfo> peers;  // in id order
  bool complete = false;        // the walk has come round
};

struct Route {
  Key key;
  std::vector<PeerInfo> hops;  // after this node, ending at the root; empty: this node is the root
};

struct TreeNode {
  PeerInfo peer;
  std::optional<std::size_t> parent;  // index into Tree::nodes; none for the root
  std::vector<std::size_t> children;  // in the order of their adoption
  bool member = false;
  bool answered = false;  // false: nothing is known but its place
  bool denied = false;    // it has not told, as the access list that it has forbids it
  // To its parent, as it was measured last; none if it was not yet.
  std::optional<std::chrono::microseconds> round_trip;
  std::vector<SlowConsumer> slow_consumers = {};  // at most four
  // The number of the latest message that the peer knows of. It restarts when the root changes.
  std::uint64_t messages = 0;
  // For each stripe of the relay plan, the index in Tree::nodes of the peer that sends it here. An
  // entry is unset if that peer is not in the tree, or if the peers' answers form a cycle. The list
  // is empty for the root, for a peer that did not answer, and for one that gets everything from
  // its parent.
  std::vector<std::optional<std::size_t>> sources = {};
  // How many copies of the stream it sends to peers that answered. A stripe is a fraction of one.
  double copies = 0;
  bool routed = false;  // publishers send straight to it
};

struct Tree {
  GroupName group;
  Key group_id;
  GroupMode mode = GroupMode::best_effort;
  std::vector<TreeNode> nodes;  // the root first, then level by level
  bool complete = false;        // every node answered and the limit was not met
  std::size_t stripes = 0;      // of a busy group's relay plan; 0 if the data follows the tree
  RouteState routes = RouteState::unknown;
  std::string sole_publisher = {};  // the name of that peer, in RouteState::sole_publisher
};

// A member is a peer, however many subscriptions it has.
struct MemberCount {
  std::uint64_t members = 0;
  bool complete = false;  // else about so many: see Presence
};

// This node's place in one group.
struct GroupInfo {
  GroupName name;
  Key id;
  bool member = false;
  bool root = false;
  bool attached = false;  // root, or acknowledged by a parent
  GroupMode mode = GroupMode::best_effort;
  std::optional<PeerInfo> parent;
  std::vector<PeerInfo> root_path;  // from the root down to the parent
  std::vector<PeerInfo> children;
  std::size_t subscriptions = 0;
};

}  // namespace canopy
