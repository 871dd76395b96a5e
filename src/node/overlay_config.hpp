// The constants of the protocol layers that a node's options amount to.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include <canopy/options.hpp>

#include "node/diagnostics/shared_settings.hpp"
#include "overlay/scribe/overlay_peer.hpp"

namespace canopy::node {

scribe::OverlayConfig overlay_config(const NodeOptions& options);

// The settings that must be equal on all peers, except those that the handshake enforces.
SharedSettings shared_settings(const NodeOptions& options);

// What the user calls the times that leases depend on.
struct LeaseNames {
  std::string_view lease;
  std::string_view heartbeat;
  std::string_view probe_timeout;
};

// What is wrong with them together, if anything.
std::optional<std::string> lease_problem(const pastry::Config& ring, const LeaseNames& names);

// What is missing among the TLS options, if anything.
std::optional<std::string> tls_options_problem(const TlsOptions& tls,
                                               const std::string& secret_file);

// The peer name in the certificate; empty without --tls options. Blocks on the disk, and throws
// StartError.
std::string certified_name(const NodeOptions& options);

// Nothing if the options can be used together; else what is wrong and what to
// do. For options that did not come through the option table.
std::string problem_with(const NodeOptions& options);

}  // namespace canopy::node
