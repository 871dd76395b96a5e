// Reads the daemon's tokens, credentials and certificates again: all of them at SIGHUP, and with
// --auto-reload those of a listener whose files have changed. Runs on the daemon's loop.
#pragma once

#include <boost/asio/steady_timer.hpp>

#include "daemon/module.hpp"
#include "node/file_watch.hpp"

namespace canopy::node {

class Reloader {
 public:
  // Create it before the files are first read, so that no change goes unnoticed.
  Reloader(boost::asio::io_context& io, const DaemonSettings& settings, const Modules& modules);

  // The modules must be running until stop().
  void start(clients::Hub& hub);
  void stop();
  void reload_all();

 private:
  struct Part {
    Module* module;  // null for the TLS files of the peer port
    FileWatch files;
    std::vector<std::string> problems = {};  // of its last reload
  };

  // Reading a pipe again would wait for a writer that does not expect it.
  bool is_automatic(const Part& part) const { return automatic_ && !part.files.has_pipe(); }
  void watch();
  void reload(Part& part);
  std::set<std::string> files_awaiting_signal();

  const bool automatic_;
  boost::asio::steady_timer timer_;
  std::vector<Part> parts_;
  clients::Hub* hub_ = nullptr;  // set while it runs
};

}  // namespace canopy::node
