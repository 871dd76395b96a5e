// A remote daemon, with the token and the authorities to reach it.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/peer.hpp"
#include "base/time.hpp"

namespace canopy::client {

struct ServerAddress {
  std::string url;  // as given
  bool tls = false;
  Endpoint endpoint;
  std::string authority;  // the Host header
  std::string path;       // a proxy's prefix, without a final slash
  std::string token;
  std::string token_file;         // empty if the token is from the environment
  std::string ca_file;            // empty selects the system's authorities
  Duration silence_timeout = {};  // with zero, the Uplink chooses it
};

// Reads http[s]://HOST[:PORT][/PATH]. Throws UsageError, which begins with `source`.
ServerAddress parse_server_url(std::string_view text, std::string_view source);

// Trims the text, which must be one word at most. Throws UsageError, which begins with `source`.
std::string parse_server_token(std::string text, const std::string& source);

// From the file, or else from CANOPY_SERVER_TOKEN; empty if there is neither. Throws UsageError.
std::string read_server_token(const std::string& file);

// The token that the server's token file holds now, if that is another one. A pipe is not read
// again.
std::optional<std::string> replacement_token(const ServerAddress& server);

}  // namespace canopy::client
