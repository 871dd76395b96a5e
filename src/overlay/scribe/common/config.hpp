// The constants of a Scribe node.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>

#include <canopy/flow.hpp>

#include "base/time.hpp"
#include "overlay/wire/access.hpp"

namespace canopy::scribe {

using namespace std::chrono_literals;

struct Config {
  // Off: no heartbeat, expiry, replication refresh or re-JOIN starts by itself
  // (worked examples).
  bool maintenance = true;
  bool reacts_to_failures = true;  // rejoins and resends as soon as Pastry reports a failure
  bool uses_windows = true;        // publishers wait for acknowledgements, and roots for credit
  bool balances_anycasts = true;   // otherwise the search delivers each to the nearest member
  bool counts_members = true;

  // Leaves only the messages of the Scribe paper, so that a scripted run is in control of each
  // step.
  void make_quiet() {
    maintenance = reacts_to_failures = uses_windows = balances_anycasts = counts_members = false;
  }

  Duration heartbeat_interval = 1s;  // parent to child, per neighbour
  unsigned heartbeats_missed = 2;    // then the parent is lost
  Duration child_refresh_interval = 30s;
  Duration child_expiry = 60s;
  Duration join_retry_interval = 1s;  // while a JOIN has no JoinAck
  Duration join_retry_max = 8s;       // the backoff's ceiling
  Duration join_timeout = 30s;        // then a user's join has failed
  Duration request_timeout = 5s;      // publish with ack, anycast
  // Look at, create, change or delete a group: time for its root to be replaced.
  Duration change_timeout = 10s;
  Duration request_retry_interval = 1s;
  Duration departure_timeout = 2s;       // how long children may take to move
  Duration departure_time_max = 4500ms;  // a node with many groups extends that up to this

  Duration retention = 45s;  // how long messages are kept for peers that have missed them

  // Whether a node that is no member and has one child leaves the way to it.
  bool path_collapse = true;

  unsigned root_replicas = 5;             // k: peers that hold the root state, root included
  Duration root_search_timeout = 500ms;   // a new root asks the others what they know
  Duration empty_group_expiry = 10min;    // of groups that only JOINs had founded
  std::uint32_t empty_groups_max = 4096;  // of those, at one root; beyond it, the oldest go early

  std::uint32_t groups_max = 500'000;   // of which this node may be in the tree
  std::uint32_t children_max = 65'536;  // per group
  // Over all groups; a node with more relieves itself of some. 0: it does not.
  std::uint32_t children_entries_max = 64;
  std::uint32_t pending_publishes_max = 4096;             // awaiting an ack
  std::uint32_t root_cache_max = 100'000;                 // groups whose root's address is cached
  std::uint32_t duplicate_window = 1024;                  // batches a root remembers per publisher
  std::uint32_t tree_duplicate_window = 128;              // the same at every other node of a tree
  std::uint32_t held_publishes_max = 1024;                // at a root that is asking around
  std::size_t held_bytes_max = std::size_t{32} << 20;     // of these together
  std::size_t pending_bytes_max = std::size_t{64} << 20;  // of those that await an ack
  std::uint32_t anycast_visits_max = 256;                 // nodes that one search may see
  std::uint32_t anycast_window = 16'384;                  // ids of those taken, remembered
  std::uint32_t anycast_waiters_max = 4096;               // lines that wait for members here
  std::uint32_t root_path_max = 64;                       // nearest ancestors that a path tells

  // Ordered groups. The history outlasts twice the time in which a tree mends,
  // and giving up takes longer than that.
  Duration history_age_max = retention;
  Duration refill_timeout = 10s;      // without progress: what is missing is lost
  Duration root_refill_timeout = 2s;  // the same at a root, where all wait for it
  std::size_t history_bytes_max = std::size_t{16} << 20;       // per group
  std::size_t history_node_bytes_max = std::size_t{64} << 20;  // of all groups
  std::uint32_t held_items_max = 65'536;                       // that came too early, of all groups
  std::size_t held_items_bytes_max = std::size_t{32} << 20;
  std::uint32_t ordered_duplicate_window = 16'384;  // message ids remembered, per group
  // A child for whom more than this waits is paused: it gets no more than it takes, from
  // the history, or is told what has left that. In bytes.
  std::size_t child_backlog_max = std::size_t{2} << 20;

  // Flow control (flow_control.hpp). Windows are bytes in flight in one group.
  FlowOptions flow = {};
  std::size_t window_min = std::size_t{512} << 10;
  std::size_t window_usual = std::size_t{2} << 20;  // unless the bandwidth-delay product is larger
  std::size_t window_max = std::size_t{16} << 20;
  std::size_t window_budget = std::size_t{32} << 20;  // shared by the node's busy groups
  // Best-effort messages for a lagging child are dropped while this much waits for its link.
  std::size_t lagging_backlog_max = std::size_t{8} << 20;
  // Sets the budget, and raises the limits of everything that must hold its windows.
  void set_budget(std::size_t bytes);

  // Relay plans (plan/README.md).
  RelayPolicy relay = RelayPolicy::automatic;
  std::uint32_t plan_stripes = 4;
  std::size_t plan_chunk_bytes = std::size_t{8} << 10;    // up to eight times that at high rates
  std::size_t plan_burst_bytes = std::size_t{256} << 10;  // see group_load.hpp
  std::uint64_t plan_zone_rate = 16U << 10;               // bytes per second; the same
  std::uint32_t plan_peers_max = 4096;                    // others are fed by their Scribe parents
  std::uint32_t planned_groups_max = 256;                 // per node
  std::size_t plan_bytes_max = std::size_t{96} << 20;     // stored chunks of all groups

  // Direct paths (direct/README.md).
  bool sends_directly = true;
  std::uint32_t direct_paths_max = 65'536;  // that a node has
  std::uint32_t path_members_max = 32;

  // Recovery (recovery/README.md).
  std::size_t retention_bytes_max = std::size_t{64} << 20;  // of what this node has published
  // A peer that is silent for longer is no longer waited for.
  Duration outage_max() const { return retention * 2 / 3; }

  // Requests.
  Duration reply_timeout = 10s;         // unless the asker says another
  std::uint32_t requests_max = 16'384;  // of this node that wait; the same of others, had here
  std::size_t requests_bytes_max = std::size_t{64} << 20;  // kept of them; the same of replies

  // Tracked multicasts.
  Duration tracked_timeout = 10s;  // unless the publisher says another; child_expiry at the most
  std::uint32_t tracked_rounds_max = 4096;                // unfinished; as many results are kept
  std::size_t tracked_bytes_max = std::size_t{64} << 20;  // kept to be sent again

  // The latest message of each group, for those who join.
  std::size_t last_bytes_max = std::size_t{32} << 20;  // of all groups
  Duration last_timeout = 5s;                          // for an answer

  std::size_t body_max = (1U << 20) + (1U << 16);  // encoded content, bytes

  // Access. Null: whoever likes may create groups, and a JOIN founds one that nobody
  // knows. Otherwise groups are those that were created.
  std::shared_ptr<const wire::Grant> creators = {};
  // Who may manage every group, whatever its list says. Null: nobody.
  std::shared_ptr<const wire::Grant> operators = {};
  Duration deletion_memory = 7 * 24h;     // so long a deleted group is known to be
  std::uint32_t deletions_max = 100'000;  // beyond it, the oldest are forgotten early
  bool keeps_states = false;              // the host has a disk for them: Events::keep_state
  // Of one peer. 0: any number.
  std::uint32_t child_entries_max = 500'000;  // groups in which it may be this node's child
  // A second, at this root; and anycasts, requests included, that enter trees here.
  std::uint32_t publish_messages_max = 0;
  std::uint64_t publish_bytes_max = 0;

  static Config lan() { return {}; }
  static Config wan();
};

}  // namespace canopy::scribe
