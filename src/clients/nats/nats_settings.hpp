// The options of the --nats listener.
#pragma once

#include <cstddef>
#include <optional>
#include <string>

#include "base/options/option_table.hpp"
#include "base/peer.hpp"
#include "base/time.hpp"

namespace canopy::clients::nats {

struct Settings {
  std::optional<Endpoint> listen;
  std::optional<Endpoint> advertise;
  bool no_advertise = false;
  std::string token_file;
  bool allow_anonymous = false;
  std::string certificate_file;
  std::string key_file;
  Duration ping_interval = std::chrono::minutes(2);
  Duration connect_timeout = std::chrono::seconds(3);
  bool disconnects_on_loss = true;
  Duration shutdown_notice = std::chrono::seconds(1);
  Duration shutdown_spread = {};
  std::size_t connections_max = 16'384;
  std::size_t subscriptions_max = 65'536;  // of one connection
  bool drops_slow_clients = false;         // the daemon has --flow drop
};

// `http_token_file` is the default for the tokens. Both it and the settings must outlive the table.
void declare_options(OptionTable& table, Settings& settings, const std::string& http_token_file);

}  // namespace canopy::clients::nats
