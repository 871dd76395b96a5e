#include "postgres/database.hpp"

#include <algorithm>
#include <exception>

namespace canopy::postgres {

namespace {

constexpr unsigned shared_connections_max = 4;

// Plans are made while tables may still be empty, so sequential scans are ruled out. Abandoned
// commits wait for a standby for ever, and would use up the server's connections.
constexpr const char* session_setup = R"(
  SET synchronous_commit = on;
  SET client_min_messages = warning;
  SET default_transaction_isolation = 'read committed';
  SET plan_cache_mode = force_generic_plan;
  SET enable_seqscan = off;
  SET enable_bitmapscan = off;
  SET jit = off;
  SET lock_timeout = '5s';
  SET idle_in_transaction_session_timeout = '10s';
  SELECT pg_terminate_backend(pid) FROM pg_stat_activity
  WHERE application_name = current_setting('application_name') AND wait_event = 'SyncRep'
    AND query_start < now() - interval '9s')";

std::string first_item(const std::string& list) { return list.substr(0, list.find(',')); }

}  // namespace

Database::Database(const std::string& url, const std::string& client) : settings_(parse_url(url)) {
  settings_.insert({{"connect_timeout", "2"},
                    {"tcp_user_timeout", "3000"},
                    {"keepalives_idle", "1"},
                    {"keepalives_interval", "1"}});
  settings_["target_session_attrs"] = "read-write";
  settings_["application_name"] = client;
}

void Database::rotate_hosts() {
  for (const char* keyword : {"host", "hostaddr", "port"}) {
    std::string& list = settings_[keyword];
    if (const std::size_t comma = list.find(','); comma != std::string::npos)
      list = list.substr(comma + 1) + ',' + list.substr(0, comma);
  }
}

std::unique_ptr<Connection> Database::connect() {
  if (closed_) throw Error("the gateway is shutting down");
  std::unique_lock lock(mutex_);
  const Settings settings = settings_;
  lock.unlock();
  auto connection = std::make_unique<Connection>(settings, closed_);
  connection->run_script(session_setup);
  lock.lock();
  // The next connection starts with the host that answered.
  for (auto left = std::ranges::count(settings_["host"], ',') + 1; left > 0; --left) {
    const std::string port = first_item(settings_["port"]);
    if (first_item(settings_["host"]) == connection->host() &&
        (port.empty() || port == connection->port()))
      break;
    rotate_hosts();
  }
  return connection;
}

Rows Database::run(std::string_view sql, const Parameters& parameters) {
  std::unique_lock lock(mutex_);
  released_.wait(lock, [this] { return busy_ < shared_connections_max; });
  ++busy_;
  const std::uint64_t generation = generation_;
  std::unique_ptr<Connection> connection;
  if (!idle_.empty()) {
    connection = std::move(idle_.back());
    idle_.pop_back();
  }
  lock.unlock();
  const auto release = [&] {
    lock.lock();
    --busy_;
    released_.notify_one();
  };
  try {
    if (!connection) connection = connect();
    Rows rows = connection->run(sql, parameters);
    release();
    if (generation == generation_) idle_.push_back(std::move(connection));
    return rows;
  } catch (const Error&) {
    release();
    idle_.clear();
    throw;
  }
}

void Database::drop_connections() {
  const std::lock_guard lock(mutex_);
  idle_.clear();
  ++generation_;
}

void Database::suspect_host() {
  const std::lock_guard lock(mutex_);
  rotate_hosts();
}

}  // namespace canopy::postgres
