// Lists that a node compiles by asking every peer of its cluster. Plain values.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include <canopy/durable.hpp>
#include <canopy/key.hpp>
#include <canopy/message.hpp>

namespace canopy {

// A peer whose part of a list is missing.
struct MissingPeer {
  enum class Reason : std::uint8_t {
    no_answer,
    old_version,     // never reported
    storage_failed,  // it could not read all of its logs
    not_in_ring,     // a durable group was created in its storage
  };

  std::string name;
  Reason reason = Reason::no_answer;
};
const char* to_string(MissingPeer::Reason reason) noexcept;

struct GroupListOptions {
  std::string prefix = {};        // of the names
  std::optional<Key> after = {};  // GroupList::next of the previous page
  // Who asks. A log's contents are described only to those who may join its group, and to
  // operators (NodeOptions::group_operators).
  std::string token = {};
  bool as_peer = true;      // entries of access lists that name this node count
  bool as_operator = true;  // it counts if this node is an operator
  // Also lists the groups that nobody has created, which exist only while they are joined.
  bool joined = false;
};

struct ListedLog {
  std::string place;    // the pool: peer:NAME for an embedded store
  std::string gateway;  // that serves it now
  // Its group has been deleted or replaced, or no peer has the definition.
  bool orphaned = false;
  bool restricted = false;  // the asker may not join, so `history` has only the retention
  GroupHistory history;     // without its epoch and subjects
};

struct ListedGroup {
  GroupName name;
  GroupMode mode = GroupMode::best_effort;
  std::string root;              // the peer's name
  std::optional<ListedLog> log;  // unset in a durable group if no gateway has reported it
};

// One page. Pages follow the order of the groups' ids, and each is sorted by name.
struct GroupList {
  std::vector<ListedGroup> groups;  // at most 1,000; a page may be empty although more follow
  std::optional<Key> next;          // unset on the last page
  std::vector<MissingPeer> missing;
  bool complete = false;  // every peer has answered, and every durable group has its log
};

struct PeerReport {
  Key id;
  std::string name;
  std::string version;
  std::chrono::milliseconds uptime{};
  std::chrono::milliseconds cpu_time{};  // of its process, like the next two
  std::uint64_t memory_bytes = 0;
  std::uint64_t open_files = 0;
  std::string gateway;  // its URL; empty without one
};

struct PeerList {
  std::vector<PeerReport> peers;  // by name
  std::vector<MissingPeer> missing;
  bool complete = false;
};

namespace detail {
struct PeerListQuery {};
}  // namespace detail

}  // namespace canopy
