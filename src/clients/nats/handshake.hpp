// The JSON objects of CONNECT and INFO. Pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/peer.hpp"

namespace canopy::clients::nats {

struct ConnectOptions {
  bool verbose = true;
  bool pedantic = true;
  bool echo = true;
  bool headers = false;
  bool no_responders = false;
  std::int64_t protocol = 0;  // 1: the client accepts further INFO lines
  std::string token;          // `auth_token`, or else `pass`
  std::string account;
  std::string name;
  std::string language;
  std::string version;
};

// Returns nothing, and sets `problem`, unless the text is an object whose known fields have the
// right types.
std::optional<ConnectOptions> parse_connect(std::string_view text, std::string& problem);

struct ServerInfo {
  std::string id;
  std::string name;
  std::string cluster;
  Endpoint address;
  std::size_t payload_bytes_max = 0;
  bool needs_token = false;
  bool needs_tls = false;
  bool shutting_down = false;
  std::vector<std::string> addresses = {};  // of the daemons to which a client may reconnect
};

std::string format_info(const ServerInfo& server, std::uint64_t client_id,
                        std::string_view client_host);

}  // namespace canopy::clients::nats
