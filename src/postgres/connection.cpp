#include "postgres/connection.hpp"

#include <fmt/format.h>
#include <libpq-fe.h>
#include <poll.h>

#include "net/clock.hpp"

namespace canopy::postgres {

namespace {

constexpr Duration statement_time_max = std::chrono::seconds(10);
constexpr int close_check_ms = 100;
constexpr int server_version_min = 150000;

std::string on_one_line(std::string_view message) {
  std::string line;
  for (const char c : message.substr(0, message.find_last_not_of(" \n") + 1)) {
    if (c == '\n')
      line += "; ";
    else if (static_cast<unsigned char>(c) >= ' ')
      line += c;
  }
  return line;
}

std::string message_of(const PGresult* result) {
  const char* primary = PQresultErrorField(result, PG_DIAG_MESSAGE_PRIMARY);
  return on_one_line(primary != nullptr ? primary : PQresultErrorMessage(result));
}

void note_warning(void* warning, const PGresult* notice) {
  const char* severity = PQresultErrorField(notice, PG_DIAG_SEVERITY_NONLOCALIZED);
  if (severity != nullptr && std::string_view(severity) == "WARNING")
    *static_cast<std::string*>(warning) = message_of(notice);
}

PGconn* open_connection(const Settings& settings) {
  std::vector<const char*> keywords;
  std::vector<const char*> values;
  for (const auto& [keyword, value] : settings) {
    keywords.push_back(keyword.c_str());
    values.push_back(value.c_str());
  }
  keywords.push_back(nullptr);
  values.push_back(nullptr);
  return PQconnectdbParams(keywords.data(), values.data(), 0);
}

}  // namespace

Parameter::Parameter(const std::vector<std::uint64_t>& values)
    : text(fmt::format("{{{}}}", fmt::join(values, ","))) {}

Rows::Rows(pg_result* result) : result_(result, PQclear) {}

int Rows::size() const { return PQntuples(result_.get()); }

std::string_view Rows::view(int row, int column) const {
  if (row >= size()) throw Error("a row of the schema canopy is missing");
  return {PQgetvalue(result_.get(), row, column),
          static_cast<std::size_t>(PQgetlength(result_.get(), row, column))};
}

std::uint64_t Rows::number(int row, int column) const {
  std::uint64_t value = 0;
  for (const char byte : view(row, column)) value = value << 8 | static_cast<std::uint8_t>(byte);
  return value;
}

Connection::Connection(const Settings& settings, const std::atomic<bool>& closed)
    : closed_(closed), connection_(open_connection(settings), PQfinish) {
  if (PQstatus(connection_.get()) != CONNECTION_OK || PQsetnonblocking(connection_.get(), 1) != 0)
    fail();
  if (const int version = PQserverVersion(connection_.get()); version < server_version_min)
    throw Error(
        fmt::format("the server runs PostgreSQL {}, but 15 or later is required", version / 10000));
  PQsetNoticeReceiver(connection_.get(), note_warning, &warning_);
}

std::string Connection::host() const { return PQhost(connection_.get()); }
std::string Connection::port() const { return PQport(connection_.get()); }

void Connection::fail() const { throw Error(on_one_line(PQerrorMessage(connection_.get()))); }

Rows Connection::run(std::string_view sql, const Parameters& parameters) {
  const auto [statement, is_new] = prepared_.try_emplace(sql, std::to_string(prepared_.size()));
  const char* name = statement->second.c_str();
  if (is_new) finish(PQsendPrepare(connection_.get(), name, std::string(sql).c_str(), 0, nullptr));
  std::vector<const char*> values;
  std::vector<int> lengths;
  std::vector<int> formats;
  for (const Parameter& parameter : parameters) {
    const std::string_view value = parameter.binary.value_or(parameter.text);
    values.push_back(value.empty() ? "" : value.data());
    lengths.push_back(static_cast<int>(value.size()));
    formats.push_back(parameter.binary ? 1 : 0);
  }
  return finish(PQsendQueryPrepared(connection_.get(), name, static_cast<int>(values.size()),
                                    values.data(), lengths.data(), formats.data(), 1));
}

void Connection::run_script(const char* sql) { finish(PQsendQuery(connection_.get(), sql)); }

// The rows of a statement can arrive before its commit, so this reads on until the server is idle.
Rows Connection::finish(int sent) {
  if (sent == 0) fail();
  const MonoTime deadline = net::mono_now() + statement_time_max;
  Rows rows(nullptr);
  while (true) {
    wait_until_ready(deadline);
    PGresult* result = PQgetResult(connection_.get());
    if (result == nullptr) break;
    rows = Rows(result);
    const ExecStatusType status = PQresultStatus(result);
    if (status != PGRES_TUPLES_OK && status != PGRES_COMMAND_OK) throw Error(message_of(result));
  }
  if (!warning_.empty()) throw Error(warning_);
  if (PQstatus(connection_.get()) != CONNECTION_OK) fail();
  return rows;
}

void Connection::wait_until_ready(MonoTime deadline) {
  while (true) {
    const int unsent = PQflush(connection_.get());
    if (unsent < 0) fail();
    if (unsent == 0 && PQisBusy(connection_.get()) == 0) return;
    if (closed_) throw Error("the gateway is shutting down");
    if (net::mono_now() >= deadline)
      throw Error("no answer within 10 s: the server is overloaded or has no synchronous standby");
    pollfd socket{PQsocket(connection_.get()),
                  static_cast<short>(unsent != 0 ? POLLIN | POLLOUT : POLLIN), 0};
    if (::poll(&socket, 1, close_check_ms) > 0 && PQconsumeInput(connection_.get()) == 0) fail();
  }
}

}  // namespace canopy::postgres
