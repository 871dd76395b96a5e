#include "daemon/reloader.hpp"

#include <utility>

#include <fmt/format.h>

#include "io/log.hpp"

namespace canopy::node {

Reloader::Reloader(boost::asio::io_context& io, const DaemonSettings& settings,
                   const Modules& modules)
    : automatic_(settings.auto_reload), timer_(io) {
  for (Module* module : modules) parts_.push_back({module, FileWatch(module->reloaded_files())});
  const TlsOptions& tls = settings.tls;
  parts_.push_back(
      {nullptr, FileWatch({tls.ca_file, tls.certificate_file, tls.key_file, tls.crl_file})});
  std::erase_if(parts_, [](const Part& part) { return part.files.empty(); });
  // The node watches this file itself, but SIGHUP applies it at once.
  if (!settings.secret_file.empty()) parts_.push_back({nullptr, FileWatch({})});
}

void Reloader::start(clients::Hub& hub) {
  hub_ = &hub;
  hub.changed_files = [this] { return files_awaiting_signal(); };
  if (automatic_ && !parts_.empty()) watch();
}

void Reloader::stop() {
  hub_ = nullptr;
  timer_.cancel();
}

void Reloader::reload_all() {
  if (!hub_) return;
  if (parts_.empty()) log::info("there are no credentials or certificates to reload");
  for (Part& part : parts_) reload(part);
}

// Files must stay the same for one interval, because a certificate and its key change separately.
void Reloader::watch() {
  timer_.expires_after(std::chrono::seconds(1));
  timer_.async_wait([this](boost::system::error_code error) {
    if (error || !hub_) return;
    for (Part& part : parts_) {
      if (part.files.poll() || !is_automatic(part) || part.files.changed().empty()) continue;
      log::info("reloading after a change of {}",
                fmt::to_string(fmt::join(part.files.changed(), ", ")));
      reload(part);
    }
    watch();
  });
}

void Reloader::reload(Part& part) {
  part.files.mark_loaded();
  std::vector<std::string>& problems = hub_->reload_problems;
  problems.clear();
  if (part.module) {
    part.module->reload();
  } else {
    try {
      hub_->node.reload_certificates();
    } catch (const std::exception& problem) {
      log::error("{}: keeping the previous peer certificates", problem.what());
    }
  }
  part.problems = std::exchange(problems, {});
  for (const Part& each : parts_)
    problems.insert(problems.end(), each.problems.begin(), each.problems.end());
}

std::set<std::string> Reloader::files_awaiting_signal() {
  std::set<std::string> paths;
  for (Part& part : parts_) {
    if (is_automatic(part)) continue;
    part.files.poll();
    for (std::string& path : part.files.changed()) paths.insert(std::move(path));
  }
  return paths;
}

}  // namespace canopy::node
