#include "clients/nats/handshake.hpp"

#include <stdexcept>

#include <boost/json/serialize.hpp>

#include "base/json_text.hpp"
#include "base/text.hpp"

namespace canopy::clients::nats {
namespace {

// Like nats-server, it puts the replacement character in place of each invalid byte.
std::string as_utf8(std::string_view text) {
  std::string valid;
  while (!text.empty()) {
    const std::size_t size = utf8_size(text);
    valid += size == 0 ? "\xEF\xBF\xBD" : text.substr(0, size);
    text.remove_prefix(std::max<std::size_t>(size, 1));
  }
  return valid;
}

}  // namespace

std::optional<ConnectOptions> parse_connect(std::string_view text, std::string& problem) {
  boost::json::value parsed;
  problem = "it is not a JSON object";
  try {
    parsed = parse_json_text(as_utf8(text));
  } catch (const std::runtime_error& error) {
    problem = error.what();
  }
  if (!parsed.is_object()) return std::nullopt;
  bool valid = true;
  const auto find = [&](std::string_view key, boost::json::kind kind) -> const boost::json::value* {
    const boost::json::value* value = parsed.get_object().if_contains(key);
    if (!value || value->is_null()) return nullptr;
    if (value->kind() == kind) return value;
    valid = false;
    problem = "'" + std::string(key) + "' has the wrong type";
    return nullptr;
  };
  const auto read_flag = [&](std::string_view key, bool& flag) {
    if (const auto* value = find(key, boost::json::kind::bool_)) flag = value->get_bool();
  };
  const auto read_text = [&](std::string_view key, std::string& target) {
    const auto* value = find(key, boost::json::kind::string);
    if (value && target.empty()) target = std::string_view(value->get_string());
  };
  ConnectOptions options;
  read_flag("verbose", options.verbose);
  read_flag("pedantic", options.pedantic);
  read_flag("echo", options.echo);
  read_flag("headers", options.headers);
  read_flag("no_responders", options.no_responders);
  read_text("auth_token", options.token);
  read_text("pass", options.token);
  read_text("account", options.account);
  read_text("name", options.name);
  read_text("lang", options.language);
  read_text("version", options.version);
  if (const auto* value = find("protocol", boost::json::kind::int64))
    options.protocol = value->get_int64();
  return valid ? std::optional(std::move(options)) : std::nullopt;
}

std::string format_info(const ServerInfo& server, std::uint64_t client_id,
                        std::string_view client_host) {
  // Clients enable features by `version`. This is the first with headers and no responders.
  boost::json::object info{{"server_id", server.id},
                           {"server_name", server.name},
                           {"version", "2.2.0"},
                           {"canopy_version", CANOPY_VERSION},
                           {"go", ""},
                           {"proto", 1},
                           {"host", server.address.host},
                           {"port", server.address.port},
                           {"headers", true},
                           {"max_payload", server.payload_bytes_max},
                           {"client_id", client_id},
                           {"client_ip", client_host},
                           {"cluster", server.cluster}};
  if (server.needs_token) info["auth_required"] = true;
  if (server.needs_tls) info["tls_required"] = true;
  if (server.shutting_down) info["ldm"] = true;
  if (!server.addresses.empty())
    info["connect_urls"] = boost::json::array(server.addresses.begin(), server.addresses.end());
  return "INFO " + boost::json::serialize(info) + "\r\n";
}

}  // namespace canopy::clients::nats
