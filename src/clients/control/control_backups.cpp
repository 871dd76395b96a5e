#include "clients/control/control_backups.hpp"

#include <utility>

#include <boost/asio/post.hpp>

#include "clients/control/backup_files.hpp"
#include "clients/control/control_values.hpp"
#include "io/log.hpp"
#include "io/signal_guard.hpp"

namespace canopy::node {
namespace {

constexpr const char* staging_folder = ".backup-staging";
constexpr std::chrono::minutes backup_idle_max{5};

}  // namespace

ControlBackups::~ControlBackups() {
  timers_.cancel(idle_timer_);
  if (worker_) worker_->join();
}

void ControlBackups::set_directory(const std::string& data_directory) {
  directory_ = data_directory;
  if (directory_.empty()) return;
  std::error_code error;
  std::filesystem::remove(directory_ / omission_file, error);  // of a restored backup
  std::filesystem::remove_all(directory_ / staging_folder, error);
  if (error) log::warn("cannot remove {}/{}: {}", data_directory, staging_folder, error.message());
}

std::optional<control::Failure> ControlBackups::start(std::uint64_t client,
                                                      clients::Queues* queues) {
  if (directory_.empty())
    return failure_answer(errc::unsupported,
                          "this daemon stores nothing: start it with --data DIR");
  if (source_) return failure_answer(errc::busy, "another backup is running: wait for it to end");
  if (!worker_) {
    const SignalGuard guard;
    worker_.emplace(1);
  }
  const std::filesystem::path staging = directory_ / staging_folder / std::to_string(++started_);
  client_ = client;
  source_ = std::make_shared<BackupSource>(
      directory_, staging, queues ? queues->checkpoint(staging) : std::future<void>(),
      queues ? queues->checkpoint_omission() : "");
  return std::nullopt;
}

void ControlBackups::read(std::uint64_t client, Handler handler) {
  if (!source_ || client != client_) {
    return handler(
        {}, control::make_answer(failure_answer(
                errc::timed_out, "the snapshot was dropped after 5 minutes without progress")));
  }
  timers_.cancel(idle_timer_);
  idle_timer_ = timers_.after(backup_idle_max, [this, client] { release(client); });
  boost::asio::post(
      *worker_, [&io = io_, source = source_, handler = std::move(handler)]() mutable {
        boost::asio::post(
            io, [handler = std::move(handler), chunk = source->next()] { handler({}, chunk); });
      });
}

void ControlBackups::release(std::uint64_t client) {
  if (!source_ || client != client_) return;
  timers_.cancel(idle_timer_);
  boost::asio::post(*worker_, [source = std::move(source_)]() mutable { source.reset(); });
}

}  // namespace canopy::node
