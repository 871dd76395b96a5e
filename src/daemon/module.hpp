// An optional part of the daemon, with its own options and listener. The daemon calls a module on
// its loop's thread, in the order of these functions.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include <boost/asio/io_context.hpp>

#include "clients/session/hub.hpp"
#include "daemon/daemon_settings.hpp"

namespace canopy::node {

class Module {
 public:
  struct Listen {
    std::string_view option;
    std::optional<Endpoint> endpoint;
  };
  // All of it outlives close().
  struct Host {
    boost::asio::io_context& io;
    const DaemonSettings& settings;
    clients::Hub& hub;
  };

  virtual ~Module() = default;

  virtual void declare(OptionTable& table) = 0;
  // The other functions are called only if it has an endpoint.
  virtual Listen listen() const = 0;

  // Before the process uses OpenSSL or starts a thread. Throws.
  virtual void prepare() const {}
  // Throws std::runtime_error for what would keep start() from working.
  virtual void check(const DaemonSettings& settings) const = 0;
  // For --check-config: applies the settings that start() would find in the data directory. Throws
  // std::runtime_error.
  virtual void add_stored_settings(const DaemonSettings& /*settings*/) {}
  // The paths that reload() reads. Those of unset options may be included as empty strings.
  virtual std::vector<std::string> reloaded_files() const = 0;
  // Throws. Returns the lines that the daemon prints once it has started.
  virtual std::string start(const Host& host) = 0;
  // Adds its warnings for Hub::setup_findings. It may be called at any time until close().
  virtual void diagnose(std::vector<Finding>& findings) const = 0;
  // Reads its files again, and adds any failures to Hub::reload_problems.
  virtual void reload() = 0;
  // Finishes its work in progress, before the node leaves the ring.
  virtual void drain(const std::function<void()>& done) { done(); }
  // The loop then runs until clients have their output.
  virtual void stop() {}
  // Releases everything. It may come at any time, and the loop does not run again.
  virtual void close() = 0;
};

using Modules = std::vector<Module*>;

}  // namespace canopy::node
