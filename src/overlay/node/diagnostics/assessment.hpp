// Turns facts about a node and its peers into findings with remedies. No I/O.
#pragma once

#include <chrono>
#include <filesystem>
#include <string>
#include <system_error>
#include <vector>

#include <canopy/inspect.hpp>

#include "base/time.hpp"

namespace canopy::node {

struct FileFacts {
  std::string data_directory = {};  // empty if there is none
  std::filesystem::space_info space = {};
  std::error_code space_error = {};
  std::string tls_problem = {};  // why a reload of the TLS files would fail
};

struct TlsFacts {
  bool enabled = false;
  bool required = false;
  bool loopback_only = false;  // the peer port cannot be reached from other hosts
  std::string problem = {};    // of the certificate in use
  WallTime expiry = {};
  WallTime crl_expiry = {};
};

struct PeerFacts {
  enum class Outcome { unreachable, refused, other_cluster, older_version, self, answered };

  std::string label = {};  // as in "seed 10.0.0.1:7400"
  bool is_neighbor = false;
  Outcome outcome = Outcome::unreachable;
  std::string error = {};  // if it answered: why it could not connect back
  std::string software = {};
  std::chrono::milliseconds clock_offset = {};  // positive if its clock is ahead
  WallTime certificate_expiry = {};
};

struct NodeFacts {
  bool active = false;
  std::size_t neighbors = 0;
  std::string software = {};
  WallTime now = {};
  FileFacts files = {};
  TlsFacts tls = {};
  std::vector<PeerFacts> peers = {};
};

inline constexpr const char* inbound_remedy =
    "Set --listen and --advertise to an address that other peers can reach, and open its port in "
    "the firewall.";

std::vector<Finding> assess_certificate(const TlsFacts& tls, WallTime now);
std::vector<Finding> assess(const NodeFacts& facts);

}  // namespace canopy::node
