// The settings of the daemon, and their options: flags, environment, file and
// help come from this one table.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include <canopy/options.hpp>

#include "base/options/option_table.hpp"
#include "base/peer.hpp"
#include "overlay/scribe/overlay_peer.hpp"

namespace canopy::node {

enum class LogLevel : std::uint8_t { trace, debug, info, warning, error };

struct DaemonSettings {
  std::string name;  // empty: the machine's
  Endpoint listen{"127.0.0.1", 7400};
  std::vector<Endpoint> advertise;
  std::vector<Endpoint> join;
  bool found = false;
  std::string leave_cluster;
  TlsOptions tls;
  std::string secret_file;
  bool allow_any_peer = false;
  std::string cluster = "canopy";
  std::string data;           // empty: nothing is kept
  std::string control;        // empty: see control_path.hpp
  std::string control_group;  // empty: only the daemon's user
  std::string config;
  bool check_config = false;
  std::string check_store;  // empty: run
  bool json = false;
  Profile profile = Profile::lan;
  std::string zone;
  bool transient = false;
  bool auto_reload = false;
  LogLevel log_level = LogLevel::info;
  unsigned digit_bits = 4;
  unsigned leaf_set_size = 16;
  // As in NodeOptions.
  std::optional<std::size_t> kept_messages_max;
  std::size_t history_max = 0;
  std::size_t histories_max = 0;
  scribe::OverlayConfig overlay{pastry::Config::lan(), scribe::Config::lan()};
  std::size_t payload_max = std::size_t{1} << 20;
  std::size_t mailbox_max = std::size_t{64} << 20;
  std::size_t clients_max = 2048;
  Duration departure_time_max = std::chrono::seconds(5);
  std::vector<std::string> group_creators;   // empty: anyone
  std::vector<std::string> group_operators;  // empty: nobody
  std::size_t groups_joined_max = NodeOptions().groups_joined_max;
};

// Declares the daemon's options, except for those of its modules. The settings must outlive the
// table.
void declare_options(OptionTable& table, DaemonSettings& settings);

// The machine's host name where no name is given.
std::string node_name(const DaemonSettings& settings);

// The socket given, or where the canopy command looks without being told.
std::string control_path(const DaemonSettings& settings);

NodeOptions to_node_options(const DaemonSettings& settings);

}  // namespace canopy::node
