#include "storage/postgres/database.hpp"

#include <utility>

#include "io/clock.hpp"
#include "storage/postgres/reserve.hpp"

namespace canopy::postgres {

namespace {

constexpr unsigned shared_connections_max = 4;
constexpr Duration refusal_lifetime = std::chrono::seconds(3);
constexpr Duration look_interval = std::chrono::seconds(2);
// A server that has returned may be unable to commit, and each new search interrupts the service.
constexpr Duration return_interval = std::chrono::seconds(30);

// Plans are made while tables may still be empty, so sequential scans are ruled out. Abandoned
// commits wait for a standby for ever, and would use up the server's connections, as would the
// sessions of a lost machine.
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
  SET tcp_keepalives_idle = 5;
  SET tcp_keepalives_interval = 2;
  SET tcp_keepalives_count = 5;
  SET tcp_user_timeout = 15000;
  SELECT pg_terminate_backend(pid) FROM pg_stat_activity
  WHERE application_name = current_setting('application_name') AND wait_event = 'SyncRep'
    AND query_start < now() - interval '9s';
  SHOW transaction_read_only)";

}  // namespace

std::unique_ptr<Connection> Database::open(Settings server) {
  if (closed_) throw NotConnected("the gateway is shutting down");
  server["application_name"] = client_;
  auto connection = std::make_unique<Connection>(server, closed_);
  const std::string setup = "SET canopy.session = '" + connection->session() + "';" + session_setup;
  if (connection->run_script(setup.c_str()).view(0, 0) == "on") return nullptr;
  connection->on_disk_full(std::bind_front(retry_with_reserves, std::ref(*this)));
  return connection;
}

std::unique_ptr<Connection> Database::find_primary(const Servers::Accept& accept) {
  drop_connections();
  return servers_->choose(std::bind_front(&Database::open, this), accept, attempts_);
}

bool Database::newer_server_is_back() {
  const MonoTime now = net::mono_now();
  if (look_.valid()) {
    if (look_.wait_for(Duration()) != std::future_status::ready) return false;
    const bool is_back = look_.get() && servers_->newer_server();
    next_look_ = now + (is_back ? return_interval : look_interval);
    return is_back;
  }
  if (const auto newer = servers_->newer_server(); newer && now >= next_look_)
    look_ = std::async(std::launch::async, &Servers::is_back, *newer,
                       std::bind_front(&Database::open, this));
  return false;
}

std::unique_ptr<Connection> Database::open_shared() {
  try {
    const Servers::Choice choice = servers_->chosen();
    if (choice.number == 0) throw Error("no server has been found yet");
    if (auto connection = open(choice.settings)) return connection;
    throw Error("the server has become read-only");
  } catch (const Error& error) {
    throw NotConnected(error.what());
  }
}

void Database::use(const std::function<void(Connection&)>& statements) {
  std::unique_lock lock(mutex_);
  released_.wait(lock, [this] { return busy_ < shared_connections_max; });
  if (++busy_ > 1) overlapped_ = net::mono_now();
  if (const std::uint64_t choice = servers_->choices(); std::exchange(choice_, choice) != choice) {
    idle_.clear();
    ++generation_;
  }
  const std::uint64_t generation = generation_;
  std::unique_ptr<Connection> connection;
  if (!idle_.empty()) {
    connection = std::move(idle_.back());
    idle_.pop_back();
  }
  lock.unlock();
  const auto release = [&](bool is_usable) {
    lock.lock();
    --busy_;
    released_.notify_one();
    if (!is_usable) return;
    refusal_.clear();
    if (generation == generation_) idle_.push_back(std::move(connection));
  };
  try {
    if (!connection) connection = open_shared();
    statements(*connection);
    release(true);
  } catch (const DiskFull&) {
    release(true);
    throw;
  } catch (const NotConnected& error) {
    release(false);
    if (busy_ == 0 && idle_.empty()) refusal_ = error.what();
    refused_ = net::mono_now();
    throw;
  } catch (const Error&) {
    release(false);
    idle_.clear();
    throw;
  }
}

Rows Database::run(std::string_view sql, const Parameters& parameters) {
  Rows rows(nullptr);
  use([&](Connection& connection) { rows = connection.run(sql, parameters); });
  return rows;
}

std::string Database::refusal() const {
  const std::lock_guard lock(mutex_);
  return net::mono_now() < refused_ + refusal_lifetime ? refusal_ : std::string();
}

void Database::close_spare_connections() {
  const std::lock_guard lock(mutex_);
  if (idle_.size() > 1 && net::mono_now() > overlapped_ + std::chrono::seconds(5)) idle_.resize(1);
}

void Database::drop_connections() {
  const std::lock_guard lock(mutex_);
  idle_.clear();
  ++generation_;
  refusal_.clear();
}

}  // namespace canopy::postgres
