#include "daemon/config_check.hpp"

#include <filesystem>

#include <boost/asio/io_context.hpp>
#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include "clients/control/control_path.hpp"
#include "daemon/daemon_log.hpp"
#include "io/durable_file.hpp"
#include "io/tcp_listener.hpp"
#include "node/disk/data_directory.hpp"
#include "node/overlay_config.hpp"
#include "node/peer_tls.hpp"

namespace canopy::node {
namespace {

namespace fs = std::filesystem;

void require_writable_directory(const fs::path& directory, const std::string& purpose) {
  if (::faccessat(AT_FDCWD, (directory / ".").c_str(), W_OK | X_OK, AT_EACCESS) == 0) return;
  const std::string cause = last_error().message();
  throw StartError(fmt::format("cannot use {}: {}: {}", purpose, directory.string(), cause));
}

void check_data_option(const NodeOptions& options) {
  if (options.data_directory.empty()) return;
  fs::path existing = fs::absolute(options.data_directory);
  std::error_code ignored;
  while (fs::symlink_status(existing, ignored).type() == fs::file_type::not_found)
    existing = existing.parent_path();
  require_writable_directory(existing, "the data directory " + options.data_directory);
  DataDirectory::check(options.data_directory, wanted_identity(options));
}

void check_control_option(const DaemonSettings& settings) {
  const std::string path = control_path(settings);
  const fs::path directory = fs::absolute(path).lexically_normal().parent_path();
  std::error_code ignored;
  if (!fs::exists(directory, ignored)) {
    // A start creates the default directory, and the data directory with its parents.
    if (path == default_control_path()) return;
    if (!settings.data.empty() && (fs::absolute(settings.data).lexically_normal() / "")
                                      .string()
                                      .starts_with((directory / "").string()))
      return;
  }
  require_writable_directory(directory, "the control socket " + path);
  prepare_control_directory(path);  // the directory exists, so this only checks it
  const fs::file_status status = fs::symlink_status(path, ignored);
  if (fs::exists(status) && !fs::is_socket(status))
    throw StartError(fmt::format("control socket {}: the file exists and is not a socket", path));
}

// Binds to a free port, because the running daemon may hold the configured one.
void check_listen_host(const Endpoint& endpoint, std::string_view option) {
  boost::asio::io_context io;
  const net::TcpListener listener(
      io, {endpoint.host, 0}, [](auto) {}, option);
}

void check_listen_options(const DaemonSettings& settings, const Modules& modules) {
  std::vector<std::pair<std::string_view, Endpoint>> listeners{{"--listen", settings.listen}};
  for (const Module* module : modules)
    listeners.emplace_back(module->listen().option, *module->listen().endpoint);
  const auto is_wildcard = [](const Endpoint& at) {
    return at.host == "0.0.0.0" || at.host == "::";
  };
  for (const auto& [option, endpoint] : listeners) {
    check_listen_host(endpoint, option);
    for (const auto& [earlier_option, earlier] : listeners) {
      if (earlier_option == option) break;
      const bool overlap =
          earlier.host == endpoint.host || is_wildcard(earlier) || is_wildcard(endpoint);
      if (overlap && earlier.port != 0 && earlier.port == endpoint.port)
        throw StartError(
            fmt::format("{} and {} both use port {}", earlier_option, option, endpoint.port));
    }
  }
}

}  // namespace

std::string find_start_problem(const DaemonSettings& settings, const Modules& modules) {
  const DaemonLog log(settings.log_level);  // sends warnings to standard error
  const NodeOptions options = to_node_options(settings);
  if (std::string problem = problem_with(options); !problem.empty()) return problem;
  try {
    for (const Module* module : modules) module->prepare();
    check_data_option(options);
    refuse_open_port(options);
    load_valid_credentials(options);
    check_control_option(settings);
    check_listen_options(settings, modules);
    for (const Module* module : modules) module->check(settings);
    for (Module* module : modules) module->add_stored_settings(settings);
  } catch (const std::runtime_error& error) {
    return error.what();
  }
  return {};
}

}  // namespace canopy::node
