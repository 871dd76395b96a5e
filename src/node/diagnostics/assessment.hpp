// Turns facts about a node, its peers and its gateway into findings with remedies, and decides
// whether the daemon is ready. Every report of health derives from this one function. No I/O.
#pragma once

#include <chrono>
#include <filesystem>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <system_error>
#include <vector>

#include <canopy/inspect.hpp>

#include "base/certificate_term.hpp"
#include "base/peer.hpp"
#include "base/time.hpp"
#include "node/diagnostics/gateway_facts.hpp"
#include "overlay/scribe/common/ring_standing.hpp"

namespace canopy::node {

// Every value of Finding::check.
inline constexpr auto check_names = std::to_array<std::string_view>(
    {"ring",     "split",   "outbound", "inbound", "version",      "clock",       "certificate",
     "disk",     "durable", "storage",  "bridge",  "subscription", "dead-letter", "reload",
     "settings", "loss",    "limit",    "backlog", "replicas",     "majority"});

// How recent the facts must be that come from connecting to peers and calling the storage.
enum class Effort : std::uint8_t {
  none,        // whatever is known
  background,  // the same, but outdated facts are renewed for the next caller
  recent,      // waits until outdated facts have been renewed
  fresh,       // waits for new facts
};

struct FileFacts {
  std::string data_directory = {};  // empty if there is none
  std::filesystem::space_info space = {};
  std::error_code space_error = {};
  std::string tls_problem = {};  // why a reload of the TLS files would fail
};

struct TlsFacts {
  bool enabled = false;
  bool required = true;      // peers must prove that they belong, by TLS or by their user id
  std::size_t secrets = 0;   // 0 with certificates from files
  std::string problem = {};  // of the certificate in use
  CertificateTerm term = {};
  WallTime crl_expiry = {};
  WallTime authority_expiry = {};
};

struct PeerFacts {
  enum class Role { seed, neighbor, failed };
  enum class Outcome {
    unreachable,
    closed,  // the host answers, but the peer does not listen there
    refused,
    busy,  // or leaving, which says nothing about its health
    other_cluster,
    other_version,  // of the protocol
    self,
    answered,
  };

  std::string label = {};  // as in "seed 10.0.0.1:7400"
  Role role = Role::seed;
  PeerDescriptor peer = {};  // a seed has only an address
  Outcome outcome = Outcome::unreachable;
  std::string error = {};  // if it answered: why it could not connect back
  std::string software = {};
  std::chrono::milliseconds clock_offset = {};  // positive if its clock is ahead
  CertificateTerm certificate = {};
  SharedSettings settings = {};  // empty if unknown
  bool is_suspected = false;     // a neighbour that is about to be evicted unless it answers
  bool is_replaced = false;      // see GonePeer
  bool disk_full = false;        // it cannot save groups
};

// A durable group that no gateway serves, or that was set aside after a split.
struct LogFacts {
  std::string group;
  std::string cause;
  std::string set_aside_remedy = {};
};

// See is_far_behind(). Both names are empty if the group is restricted, because whoever reads the
// daemon's health may have no right to that group.
struct FarBehindSubscriber {
  std::string group;  // or pattern
  std::string name;
  std::uint64_t unread = 0;
  std::chrono::seconds oldest_wait = {};
};

struct ListenerCertificate {
  std::string option;  // as in "--http-certificate"
  CertificateTerm term;
};

// What only the program around the node knows.
struct DaemonFacts {
  bool stopping = false;
  std::vector<ListenerCertificate> certificates = {};
  std::vector<std::string> reload_problems = {};
  std::vector<Counter> counters = {};               // of its listeners
  std::set<std::string> changed_files = {};         // since they were loaded
  std::vector<std::string> transfer_problems = {};  // of its file receivers
  bool needs_seed_majority = false;                 // in order to be ready
};

struct NodeFacts {
  NodeState state = NodeState::created;
  std::string name = {};
  std::size_t neighbors = 0;
  std::string seed_problem = {};   // why its seeds keep it from being ready
  std::string join_obstacle = {};  // the name of the peer that a joining node cannot reach
  std::string software = {};
  WallTime now = {};
  FileFacts files = {};
  TlsFacts tls = {};
  std::vector<PeerFacts> peers = {};
  std::vector<PeerDescriptor> failed = {};  // neighbours that have not returned
  std::vector<LogFacts> logs = {};
  std::vector<FarBehindSubscriber> far_behind = {};
  std::optional<GatewayFacts> gateway = {};
  DaemonFacts daemon = {};
  SharedSettings settings = {};
  std::vector<Finding> counted = {};  // see CounterWatch
  // How many the last examination has left to later ones.
  std::size_t peers_postponed = 0;
  std::size_t logs_postponed = 0;
  bool awaits_copies = false;  // it is in the ring, but still receives root states
  // Of the groups whose root it is; see scribe::Counters.
  std::uint64_t groups_under_replicated = 0;
  std::uint64_t repairs_overdue = 0;
  bool may_lack_groups = false;  // as many neighbours are missing as a group has copies
  scribe::RingStanding standing = {};
  std::set<std::string> missing_neighbors = {};  // the names behind RingStanding::missing
  bool knows_changes = true;                     // see peer::NameSync::is_current()
  std::vector<std::string> absent_peers = {};    // see peer::ExpectedPeers::absent()
  bool has_protected_names = false;              // restricted, ordered or durable ones
};

struct Assessment {
  // Why the daemon should get no traffic; empty if it is ready. Anyone may read this text. If it is
  // set, one of the findings is an error.
  std::string not_ready;
  std::vector<Finding> findings;
  std::vector<std::string> one_way;  // peers in the ring that do not accept new connections
};

inline constexpr const char* inbound_remedy =
    "Set --listen and --advertise to an address that other peers can reach, and open its port in "
    "the firewall. If this host's address has changed, restart the peer. An application that "
    "cannot be dialled, as behind NAT, can use the client mode "
    "(the option `server`) instead.";

std::vector<Finding> assess_certificate(const TlsFacts& tls, WallTime now);
Assessment assess(const NodeFacts& facts);

}  // namespace canopy::node
