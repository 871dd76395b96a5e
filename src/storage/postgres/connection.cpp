#include "storage/postgres/connection.hpp"

#include <algorithm>
#include <array>

#include <fmt/format.h>
#include <libpq-fe.h>
#include <openssl/ssl.h>
#include <poll.h>

#include "io/clock.hpp"
#include "io/entropy.hpp"
#include "io/log.hpp"

namespace canopy::postgres {

namespace {

constexpr int close_check_ms = 100;
constexpr Duration warning_interval = std::chrono::minutes(1);

std::string_view field_of(const PGresult* result, int field) {
  const char* value = PQresultErrorField(result, field);
  return value != nullptr ? value : "";
}

std::string message_of(const PGresult* result) {
  const std::string_view primary = field_of(result, PG_DIAG_MESSAGE_PRIMARY);
  return on_one_line(primary.empty() ? PQresultErrorMessage(result) : primary);
}

void note_warning(void* cancelled_wait, const PGresult* notice) {
  if (field_of(notice, PG_DIAG_SEVERITY_NONLOCALIZED) != "WARNING") return;
  if (field_of(notice, PG_DIAG_SOURCE_FUNCTION) == "SyncRepWaitForLSN") {
    *static_cast<std::string*>(cancelled_wait) = message_of(notice);
    return;
  }
  // Some warnings come with every write.
  static std::atomic<MonoTime> quiet_until{MonoTime()};
  if (net::mono_now() < quiet_until.load()) return;
  quiet_until = net::mono_now() + warning_interval;
  log::warn("PostgreSQL warns: {}", message_of(notice));
}

[[noreturn]] void throw_rejection(const PGresult* result) {
  const std::string_view code = field_of(result, PG_DIAG_SQLSTATE);
  const std::string message = message_of(result);
  if (code == "53100") throw DiskFull(message);
  // A prepared statement exists already, or no longer.
  if (code == "42P05" || code == "26000")
    throw SetupError(message +
                     ": the likely cause is a connection pooler in transaction mode, such as "
                     "PgBouncer. Connect directly, or use session mode");
  // Connections, transaction states, deadlocks, resources, locks, shutdowns and I/O.
  constexpr std::array temporary{"08", "25", "40", "53", "55", "57", "58"};
  if (code.empty() || std::ranges::count(temporary, code.substr(0, 2)) > 0) throw Error(message);
  throw SetupError(message);
}

// libpq may leave the end of a TLS record in OpenSSL, where poll() does not see it.
bool has_decrypted_input(PGconn* connection) {
  const auto* tls = static_cast<const SSL*>(PQsslStruct(connection, "OpenSSL"));
  return tls != nullptr && SSL_pending(tls) > 0;
}

}  // namespace

Parameter::Parameter(const std::vector<std::uint64_t>& values)
    : text(fmt::format("{{{}}}", fmt::join(values, ","))) {}

Rows::Rows(pg_result* result) : result_(result, PQclear) {}

int Rows::size() const { return PQntuples(result_.get()); }

std::string_view Rows::view(int row, int column) const {
  if (row >= size()) throw SetupError("a row of the schema canopy is missing");
  return {PQgetvalue(result_.get(), row, column),
          static_cast<std::size_t>(PQgetlength(result_.get(), row, column))};
}

std::uint64_t Rows::number(int row, int column) const {
  std::uint64_t value = 0;
  for (const char byte : view(row, column)) value = value << 8 | static_cast<std::uint8_t>(byte);
  return value;
}

Connection::Connection(const Settings& settings, const std::atomic<bool>& closed)
    : closed_(closed),
      session_(std::to_string(node::system_entropy())),
      connection_(log_in(settings, closed)) {
  PQsetNoticeReceiver(connection_.get(), note_warning, &cancelled_wait_);
}

void Connection::check(int succeeded) const {
  if (succeeded == 0 || PQstatus(connection_.get()) != CONNECTION_OK)
    throw Error(on_one_line(PQerrorMessage(connection_.get())));
}

const char* Connection::prepare(std::string_view sql) {
  auto statement = prepared_.find(sql);
  if (statement != prepared_.end()) return statement->second.c_str();
  std::string name = std::to_string(prepared_.size());
  check(PQsendPrepare(connection_.get(), name.c_str(), std::string(sql).c_str(), 0, nullptr));
  finish();
  return prepared_.emplace(sql, std::move(name)).first->second.c_str();
}

void Connection::send(const char* statement, const Parameters& parameters) {
  std::vector<const char*> values;
  std::vector<int> lengths;
  std::vector<int> formats;
  for (const Parameter& parameter : parameters) {
    const std::string_view value = parameter.binary.value_or(parameter.text);
    values.push_back(value.empty() ? "" : value.data());
    lengths.push_back(static_cast<int>(value.size()));
    formats.push_back(parameter.binary ? 1 : 0);
  }
  check(PQsendQueryPrepared(connection_.get(), statement, static_cast<int>(values.size()),
                            values.data(), lengths.data(), formats.data(), 1));
}

Rows Connection::run(std::string_view sql, const Parameters& parameters) {
  const char* statement = prepare(sql);
  std::vector<Rows> results;
  attempt_with_room(parameters, [&] {
    send(statement, parameters);
    results = finish();
  });
  return std::move(results.back());
}

std::pair<Rows, Rows> Connection::run_then(std::string_view sql, const Parameters& parameters,
                                           std::string_view query) {
  const char* first = prepare(sql);
  const char* second = prepare(query);
  std::vector<Rows> results;
  attempt_with_room(parameters, [&] {
    check(PQenterPipelineMode(connection_.get()));
    send(first, parameters);
    check(PQpipelineSync(connection_.get()));
    send(second, {});
    check(PQpipelineSync(connection_.get()));
    results = finish(2);
  });
  return {std::move(results.front()), std::move(results.back())};
}

Rows Connection::run_script(const char* sql) {
  check(PQsendQuery(connection_.get(), sql));
  return std::move(finish().back());
}

void Connection::attempt_with_room(const Parameters& parameters, const Attempt& attempt) {
  try {
    return attempt();
  } catch (const DiskFull&) {
    if (!on_disk_full_ || making_room_ || PQtransactionStatus(connection_.get()) != PQTRANS_IDLE)
      throw;
  }
  std::size_t bytes = 0;
  for (const Parameter& parameter : parameters)
    bytes += parameter.binary.value_or(parameter.text).size();
  making_room_ = true;
  try {
    on_disk_full_(*this, bytes, attempt);
  } catch (const Error&) {
    making_room_ = false;
    throw;
  }
  making_room_ = false;
}

// The rows of a statement can arrive before its commit, so this reads on until the server is idle.
std::vector<Rows> Connection::finish(int pipeline_syncs) {
  const MonoTime deadline = net::mono_now() + time_max_;
  const bool is_pipeline = pipeline_syncs > 0;
  std::vector<Rows> results;
  const PGresult* rejection = nullptr;
  while (!is_pipeline || pipeline_syncs > 0) {
    wait_until_ready(deadline);
    PGresult* result = PQgetResult(connection_.get());
    if (result == nullptr) {
      check(1);
      if (is_pipeline) continue;
      break;
    }
    Rows rows(result);
    const ExecStatusType status = PQresultStatus(result);
    if (status == PGRES_PIPELINE_SYNC) {
      --pipeline_syncs;
      continue;
    }
    if (status != PGRES_TUPLES_OK && status != PGRES_COMMAND_OK) {
      // Only a full disk leaves the connection in use.
      if (field_of(result, PG_DIAG_SQLSTATE) != "53100") throw_rejection(result);
      if (field_of(result, PG_DIAG_SEVERITY_NONLOCALIZED) != "ERROR")
        throw Error(message_of(result));
      rejection = result;
    }
    results.push_back(std::move(rows));
  }
  if (is_pipeline) check(PQexitPipelineMode(connection_.get()));
  if (!cancelled_wait_.empty()) throw Error(cancelled_wait_);
  if (rejection != nullptr) throw_rejection(rejection);
  return results;
}

void Connection::wait_until_ready(MonoTime deadline) {
  while (true) {
    const int unsent = PQflush(connection_.get());
    check(unsent >= 0 ? 1 : 0);
    if (unsent == 0 && PQisBusy(connection_.get()) == 0) return;
    if (closed_) throw Error("the gateway is shutting down");
    if (net::mono_now() >= deadline)
      throw Error(fmt::format(
          "no answer within {} s: the server is overloaded or has no synchronous standby",
          time_max_.count()));
    pollfd socket{PQsocket(connection_.get()),
                  static_cast<short>(unsent != 0 ? POLLIN | POLLOUT : POLLIN), 0};
    if (!has_decrypted_input(connection_.get())) ::poll(&socket, 1, close_check_ms);
    check(PQconsumeInput(connection_.get()));
  }
}

}  // namespace canopy::postgres
