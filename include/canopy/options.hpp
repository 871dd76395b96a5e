// How a node is set up. Plain values. (It logs to spdlog's default logger.)
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <stdexcept>
#include <string>
#include <vector>

#include <canopy/access.hpp>
#include <canopy/flow.hpp>

namespace canopy {

enum class Profile : std::uint8_t { lan, wan };

// Times and counts of the protocol. Unset: the profile's.
struct Tuning {
  using Time = std::optional<std::chrono::microseconds>;

  Time leaf_heartbeat = {};  // to a neighbour on the ring, which answers with a lease
  // That it grants: at least leaf_heartbeat and probe_timeout together.
  Time lease = {};
  Time probe_timeout = {};  // of a peer that is asked whether it lives
  std::optional<unsigned> probe_retries = {};
  std::optional<unsigned> probes_per_second = {};  // that a node sends, at least 1; others wait
  // Between probes of a silent peer of the routing table, which tune themselves: bounds.
  Time entry_probe_min = {};
  Time entry_probe_max = {};
  Time parent_heartbeat = {};                             // from a parent in a tree to its child
  std::optional<unsigned> parent_heartbeats_missed = {};  // then the parent is lost
  Time child_refresh = {};                                // from a child to its parent
  Time child_expiry = {};                                 // of a child that does not
  Time request_timeout = {};                   // of create, publish, anycast and the like
  std::optional<unsigned> root_replicas = {};  // peers that know a group, its root included
  // Children over all groups; a node with more moves some below siblings. 0: any number.
  std::optional<std::uint32_t> children_max = {};
  // A node that is no member and has one child leaves the tree.
  std::optional<bool> path_collapse = {};
};

// Certificates from your own CA, in place of NodeOptions::secret_file. The files are in PEM format.
struct TlsOptions {
  std::string ca_file = {};           // the trusted certificate authorities
  std::string certificate_file = {};  // for this node's name, then any intermediates
  std::string key_file = {};
  std::string crl_file = {};  // optional revocation lists
};

// Makes a node the client of a daemon instead of a peer. Set either `control` or `servers`.
struct ClientOptions {
  std::string control = {};  // the socket of a daemon on this machine
  // The --http listeners of daemons, as http[s]://HOST[:PORT][/PATH]. They are tried in turn.
  std::vector<std::string> servers = {};
  std::string token = {};
  std::string token_file = {};  // it is read again if a daemon refuses the token
  std::string ca_file = {};     // empty selects the system's authorities
  // The client leaves a server that has sent nothing for this long, which is 1 s to 1 h. It then
  // resends its unacknowledged messages, so a short time can repeat them after a mere pause.
  // 0 selects 8 s with several servers, and 45 s with one.
  std::chrono::milliseconds silence_timeout = {};

  bool is_set() const noexcept { return !control.empty() || !servers.empty(); }
};

struct NodeOptions {
  // The peer's name, unique in its cluster: its SHA-1 is the place on the ring.
  // With TLS, it defaults to the name in the certificate.
  std::string name = {};

  // HOST:PORT to listen on; port 0 lets the system choose. [::1]:7000 for IPv6.
  std::string listen = "127.0.0.1:0";

  // HOST:PORT under which others reach this node, in the order in which to dial
  // them. Empty: the address listened on; where that is a wildcard, this
  // machine's address on the way to its seeds (their names get 2 s to resolve),
  // or else to its default route, or else of its first network interface.
  std::vector<std::string> advertise = {};

  // Seeds, HOST:PORT of peers of the cluster; any that answers will do. Names
  // are resolved repeatedly, and all their addresses are used. Seeds that have no
  // cluster yet elect one of themselves to create it.
  std::vector<std::string> join = {};

  // Found the cluster if no seed answers. Without seeds and with an empty data
  // directory (or none at all) a node founds anyway.
  bool found = false;

  std::string cluster = "canopy";

  // Keeps across restarts: id, cluster UUID, incarnation, the groups that were created
  // (of which this node is the root, or stands in for it), and up to eight peers of the
  // ring, which are asked beside the seeds. Empty: nothing is kept, and the node is a
  // stranger to its cluster at every start.
  std::string data_directory = {};

  Profile profile = Profile::lan;
  std::string zone = {};

  // Constants of the cluster: they must be the same on every peer.
  unsigned digit_bits = 4;      // b, 1..8 and a divisor of 160
  unsigned leaf_set_size = 16;  // |L|, even

  Tuning tuning = {};

  // Who may create groups that this node is the root of. Where not everybody may, no
  // join founds one either.
  Grant group_creators = {};

  // Bounds.
  std::size_t groups_joined_max = 250'000;        // of this node's subscriptions
  std::uint32_t child_entries_max = 500'000;      // trees in which one peer is its child; 0: any
  std::uint32_t publish_messages_per_second = 0;  // of one publisher, at this root; 0: any
  std::uint64_t publish_bytes_per_second = 0;     // the same
  std::size_t payload_bytes_max = 1U << 20;       // payload and headers of one message
  std::size_t mailbox_calls_max = 65'536;         // calls on their way to the node's thread
  std::size_t mailbox_bytes_max = 64U << 20;      // and the payloads they carry
  // What this node keeps for those who missed it, bytes: of one ordered group, of all
  // ordered groups, and of the latest messages of all groups (of which it may be 0).
  // With 0, the first two follow `retention_bytes_max`, but are at least 16 MiB.
  std::size_t history_bytes_max = 0;
  std::size_t history_node_bytes_max = 0;
  std::size_t last_bytes_max = 32U << 20;
  std::size_t walk_peers_max = 100'000;  // nodes that async_tree or async_ring visits

  std::chrono::milliseconds departure_time_max{5000};  // for async_stop
  FlowOptions flow = {};
  TlsOptions tls = {};

  // The UUID of a cluster to leave. The node refuses its peers, and forgets it if the data
  // directory belongs to it. Queues and created groups are kept.
  std::string leave_cluster = {};

  RelayPolicy relay = RelayPolicy::automatic;

  // Who may manage every group, besides those on its access list. A group's root and its gateway
  // apply their own setting, so give all nodes the same.
  Grant group_operators = {.everybody = false};

  // Whether this node is meant to come and go. If it fails, other peers report no split, and forget
  // it after five minutes. By default, a node without a data directory is transient.
  std::optional<bool> transient = {};

  // Whether this node sends straight to the members of small best-effort groups, however many other
  // nodes publish to them (docs/reference/delivery.md).
  bool sole_publisher_routes = true;

  // Whether the node takes the settings that all peers should share (docs/monitoring.md) from its
  // seed, as far as they have their defaults here.
  bool settings_from_seed = true;
  // Settings that keep even their default, by their flag in canopyd, such as "limit-payload".
  std::vector<std::string> own_settings = {};

  // Whether up to three seeds also manage the groups that this node creates without naming a
  // manager. Set it if the node's name will not be used again.
  bool seeds_manage_groups = false;

  // Memory for the messages that this node has published lately, which subscribers fetch after an
  // outage (docs/reference/failures.md). With 0, they are told of a loss instead. The default is a
  // sixteenth of the memory that the process may use.
  std::optional<std::size_t> retention_bytes_max = {};

  ClientOptions client = {};

  // A file with the cluster's secret, as `canopy secret` prints it. Peers that have the secret use
  // mutual TLS 1.3, and admit nobody else. The file may hold up to 8 secrets, one on each line. The
  // first certifies this node, and all are trusted. The node applies changes within seconds.
  //
  // Without a secret or `tls`, the node links only with processes of its own user on this machine,
  // and `listen` and `join` must be loopback addresses.
  std::string secret_file = {};
  // Also admits peers that prove nothing, on any address. Their links are not encrypted.
  bool allow_any_peer = false;
};

// A node or its gateway cannot start: what() says what is wrong and what to do.
// Thrown by the constructors of Node and Gateway, and for keys that cannot be read
// anew.
class StartError : public std::runtime_error {
 public:
  using std::runtime_error::runtime_error;
};

}  // namespace canopy
