// The options of the --http listener.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "base/options/option_table.hpp"
#include "base/peer.hpp"

namespace canopy::clients::web {

struct Settings {
  std::optional<Endpoint> listen;
  std::string token_file;
  bool allow_anonymous = false;
  std::string certificate_file;
  std::string key_file;
  std::vector<std::string> hosts;
  std::vector<std::string> origins;
  bool trusted_network = false;  // also applies to --nats
  std::size_t streams_max = 16'384;
  std::size_t request_bytes_max = std::size_t{8} << 20;

  // Whether strangers may be able to reach a listener at this address, or to watch its traffic.
  bool is_exposed(const Endpoint& address) const;
  bool has_files() const noexcept { return !token_file.empty() || !certificate_file.empty(); }
};

// The settings must outlive the table.
void declare_options(OptionTable& table, Settings& settings);

}  // namespace canopy::clients::web
