#include "storage/postgres/pool.hpp"

#include <utility>

#include "base/codec/archive.hpp"
#include "io/clock.hpp"
#include "io/log.hpp"
#include "io/thread.hpp"
#include "storage/postgres/schema.hpp"

namespace canopy::postgres {

namespace {

using std::chrono::milliseconds;

constexpr Duration poll_interval = milliseconds(250);
constexpr Duration handover_time_max = std::chrono::seconds(5);
constexpr Duration outage_max = std::chrono::minutes(2);  // then partitions are closed
constexpr milliseconds clock_error_max{2000};

}  // namespace

Pool::Pool(PoolOptions options, PoolCounters& counters, Events events)
    : options_(std::move(options)),
      counters_(counters),
      events_(std::move(events)),
      database_(options_.servers ? options_.servers : std::make_shared<Servers>(options_.url),
                client_name(options_.self.id)),
      writer_(options_, database_, auditor_, counters, [this] { wake(); }),
      ownership_(options_.self.id),
      thread_(std::async(std::launch::async, [this] { run(); })) {}

Pool::~Pool() {
  leave();
  if (thread_.wait_for(handover_time_max) != std::future_status::ready) database_.close();
  thread_.wait();
}

void Pool::leave() {
  leaving_ = true;
  wake();
}

void Pool::set_zone(const std::string& zone) {
  const std::lock_guard lock(mutex_);
  zone_ = zone;
}

void Pool::set_reachable(std::set<placement::GatewayId> gateways) {
  const std::lock_guard lock(mutex_);
  reachable_ = std::move(gateways);
}

std::map<std::uint32_t, std::uint64_t> Pool::stored_bytes() {
  const Rows rows = database_.run("SELECT part, sum(size)::bigint FROM canopy.file GROUP BY part");
  std::map<std::uint32_t, std::uint64_t> bytes;
  for (int row = 0; row < rows.size(); ++row)
    bytes[static_cast<std::uint32_t>(rows.number(row, 0))] = rows.number(row, 1);
  return bytes;
}

void Pool::wake() {
  {
    const std::lock_guard lock(mutex_);
    awake_ = true;
  }
  woken_.notify_one();
}

void Pool::wait_until(MonoTime time) {
  std::unique_lock lock(mutex_);
  woken_.wait_for(lock, time - net::mono_now(), [this] { return awake_; });
  awake_ = false;
}

void Pool::run() {
  net::begin_serving_thread("canopy-pool");
  MonoTime next_poll;
  bool has_left = false;
  while (!leaving_ || (connection_ && !(has_left && writer_.ownerships().empty()))) {
    try {
      if (!connection_) connect();
      const bool wrote = writer_.write(*connection_);
      if (net::mono_now() >= next_poll || (leaving_ && !has_left)) {
        has_left = leaving_;
        next_poll = net::mono_now() + std::min(poll_interval, options_.lease / 6);
        poll();
      } else if (!wrote) {
        wait_until(next_poll);
      }
    } catch (const Error& error) {
      fail(error);
      next_poll = net::mono_now() + poll_interval;
      while (!leaving_ && net::mono_now() < next_poll) wait_until(next_poll);
    }
  }
  writer_.abandon(never);
  database_.close();
  servers_.clear();
}

void Pool::examine(Connection& connection) {
  if (check_schema(connection, options_.durability).uuid != options_.uuid)
    throw Error("the database has been replaced by another one: check the hosts in its URL");
  upgrade_schema(connection);
  writer_.prove(connection);
}

void Pool::connect() {
  connection_ = database_.find_primary(std::bind_front(&Pool::examine, this));
  database_.servers()->set_shares_sessions(false);
  wait_for_admission();
  if (const std::string why = add_safeguards(*connection_); !why.empty())
    log::warn("pool {}: cannot add the tables that guard against a full disk and lost data: {}",
              options_.name, why);
  connection_->run("DELETE FROM canopy.gateway WHERE expires < now() - interval '1 minute'");
  ownership_.restart_timers();
}

// Gateways that start together need a few polls to recognise each other.
void Pool::wait_for_admission() {
  for (const MonoTime deadline = net::mono_now() + std::chrono::seconds(2); !admitted_;) {
    const Rows rows = connection_->run(R"(
      SELECT id, (extract(epoch FROM expires) * 1000)::bigint FROM canopy.gateway
      WHERE expires > now())");
    placement::Renewals users;
    for (int row = 0; row < rows.size(); ++row) users[rows.number(row, 0)] = rows.number(row, 1);
    admitted_ = events_.may_join(users);
    if (admitted_) return;
    if (leaving_ || net::mono_now() >= deadline)
      throw Error(
          "its gateways do not use this gateway's first database, which may be a copy: if so, "
          "restore this pool too and change its URL in the copy's table canopy.pool. To take it "
          "over, stop its gateways and restart this one");
    wait_until(net::mono_now() + poll_interval);
  }
}

void Pool::fail(const Error& error) {
  ++counters_.errors;
  connection_.reset();
  view_.has_wrong_clock = false;
  writer_.doubt_all("the connection failed");
  writer_.abandon(net::mono_now() - outage_max);
  if (std::exchange(view_.problem, error.what()) != error.what())
    log::error("pool {} is unavailable: {}", options_.name, error.what());
  events_.updated(view_);
}

// Returns the gateways that may own partitions.
std::vector<placement::GatewayAddress> Pool::exchange_presence() {
  const std::string address = queue::pack(options_.self);
  const WallTime before = net::wall_now();
  // The table is unlogged, so this commit waits neither for the disk nor for a standby.
  const Rows rows = connection_->run(
      R"(
    WITH own AS (
      INSERT INTO canopy.gateway VALUES ($1, $2, $3, $4, now() + $5::int * interval '1ms')
      ON CONFLICT (id) DO UPDATE SET eligible = excluded.eligible, expires = excluded.expires
      RETURNING *)
    SELECT address, eligible, has_store, (extract(epoch FROM now()) * 1000)::bigint,
           (extract(epoch FROM expires) * 1000)::bigint, current_setting('canopy.session', true)
    FROM (TABLE own UNION ALL SELECT * FROM canopy.gateway WHERE id <> $1 AND expires > now()) live
    ORDER BY expires)",
      {options_.self.id, Bytes{address}, !options_.forward_only && !leaving_ && clock_is_right_,
       options_.has_store, options_.lease / milliseconds(1)});
  if (rows.view(0, 5) != connection_->session()) database_.servers()->set_shares_sessions(true);
  const WallTime server{milliseconds(rows.number(0, 3))};
  clock_is_right_ = server > before - clock_error_max && server < net::wall_now() + clock_error_max;

  std::vector<placement::GatewayAddress> candidates;
  view_.gateways.clear();
  view_.renewals.clear();
  view_.gateways_with_store.clear();
  for (int row = 0; row < rows.size(); ++row) {
    const auto& gateway = view_.gateways.emplace_back(address_from(rows.view(row, 0)));
    view_.renewals[gateway.id] = rows.number(row, 4);
    if (rows.number(row, 1) != 0) candidates.push_back(gateway);
    if (rows.number(row, 2) != 0) view_.gateways_with_store.push_back(gateway);
  }
  return candidates;
}

void Pool::read_partitions() {
  const auto rows = auditor_.read(*connection_);
  view_.partitions.clear();
  for (const auto& [index, row] : rows) view_.partitions.push_back(row.state);
}

void Pool::poll() {
  if (database_.newer_server_is_back())
    throw Error("the server with the higher timeline has returned");
  const auto candidates = exchange_presence();
  read_partitions();
  std::unique_lock lock(mutex_);
  auto plan = ownership_.plan(view_.partitions, candidates, zone_, net::mono_now());
  std::erase_if(plan.hand_over,
                [this](const auto& move) { return !reachable_.contains(move.second); });
  lock.unlock();

  for (const auto& [index, ownership] : writer_.ownerships())
    if (leaving_ || plan.hand_over.contains(index))
      ownership->advance(PartitionOwnership::Stage::handing_over);
  servers_.remove_if(
      [](const auto& server) { return server.wait_for(Duration()) == std::future_status::ready; });
  // A partition that an outage has closed opens here again, where its bridges have their backlog.
  for (const placement::PartitionState& partition : plan.own)
    if (!writer_.ownerships().contains(partition.index)) plan.claim.push_back(partition);
  // A fast clock would expire messages early.
  if (clock_is_right_ && !plan.claim.empty()) {
    for (const auto& claimed : writer_.claim(*connection_, plan.claim))
      servers_.push_back(std::async(std::launch::async, [this, ownership = claimed.second] {
        events_.serve(ownership);
        ownership->advance(PartitionOwnership::Stage::released);
      }));
    read_partitions();
  }
  report();
}

void Pool::update_warning() {
  std::string warning = writer_.warning();
  view_.warning_remedy = standby_names_remedy;
  if (database_.servers()->shares_sessions()) {
    warning =
        "the database is behind a connection pooler in transaction mode, so Canopy's session "
        "settings, such as synchronous_commit, may not apply, and deletes may fail on a full disk";
    view_.warning_remedy = "Connect directly, or set pool_mode = session and restart the pooler.";
  }
  if (std::exchange(view_.warning, warning) != warning && !warning.empty())
    log::warn("pool {}: {}. {}", options_.name, warning, view_.warning_remedy);
}

void Pool::report() {
  update_warning();
  database_.close_spare_connections();
  std::string problem = database_.refusal();
  view_.lacks_connections = !problem.empty();
  view_.has_wrong_clock = !view_.lacks_connections && !clock_is_right_;
  if (view_.lacks_connections)
    problem = "the database refuses the connections that its partitions need: " + problem;
  else if (!clock_is_right_)
    problem =
        "this gateway's clock differs from the database's by more than 2 s, so it claims no "
        "partitions";
  if (std::exchange(view_.problem, problem) != problem)
    log::warn("pool {}: {}", options_.name, problem.empty() ? "available again" : problem);
  events_.updated(view_);
}

}  // namespace canopy::postgres
