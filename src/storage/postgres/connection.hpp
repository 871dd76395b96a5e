// One libpq connection with prepared statements, bound parameters and a deadline in the client,
// because no server setting limits the wait for a synchronous standby. Calls block and throw Error.
//
// A commit whose wait for replication was cut short is an error too, although the server only
// warns.
#pragma once

#include <atomic>
#include <concepts>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/time.hpp"
#include "storage/postgres/login.hpp"

struct pg_result;

namespace canopy::postgres {

inline constexpr std::chrono::seconds statement_time_max{10};

// A bytea value. The bytes must outlive the statement.
struct Bytes {
  std::string_view bytes;
};

struct Parameter {
  Parameter(std::string value) : text(std::move(value)) {}
  Parameter(Bytes value) : binary(value.bytes) {}
  template <std::integral Number>
  Parameter(Number value) : text(std::to_string(value)) {}
  // An array.
  Parameter(const std::vector<std::uint64_t>& values);

  std::string text;
  std::optional<std::string_view> binary;
};
using Parameters = std::vector<Parameter>;

class Rows {
 public:
  explicit Rows(pg_result* result);

  int size() const;
  // Of text and bytea columns. NULL is empty.
  std::string_view view(int row, int column) const;
  std::string text(int row, int column) const { return std::string(view(row, column)); }
  // Of boolean and non-negative integer columns. NULL is 0.
  std::uint64_t number(int row, int column) const;

 private:
  std::unique_ptr<pg_result, void (*)(pg_result*)> result_;
};

class Connection {
 public:
  using Attempt = std::function<void()>;
  // May make room and repeat a statement that has met a full disk. `bytes` is its parameters' size.
  using OnDiskFull = std::function<void(Connection&, std::size_t bytes, const Attempt& attempt)>;

  // Statements fail soon after `closed` becomes true.
  Connection(const Settings& settings, const std::atomic<bool>& closed);
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  // Runs one autocommitted statement. `sql` must be a literal.
  Rows run(std::string_view sql, const Parameters& parameters = {});
  // Runs `query` after the statement has committed, in the same round trip. Returns both results.
  std::pair<Rows, Rows> run_then(std::string_view sql, const Parameters& parameters,
                                 std::string_view query);
  // Runs several statements without parameters. Returns the last one's rows, as text.
  Rows run_script(const char* sql);

  // Random. Database stores it in the setting canopy.session, which then has another value only if
  // the connection does not have a session to itself.
  const std::string& session() const { return session_; }

  void set_time_max(std::chrono::seconds time_max) { time_max_ = time_max; }
  void on_disk_full(OnDiskFull handler) { on_disk_full_ = std::move(handler); }

 private:
  const char* prepare(std::string_view sql);
  void send(const char* statement, const Parameters& parameters);
  void attempt_with_room(const Parameters& parameters, const Attempt& attempt);
  std::vector<Rows> finish(int pipeline_syncs = 0);
  void wait_until_ready(MonoTime deadline);
  void check(int succeeded) const;

  const std::atomic<bool>& closed_;
  const std::string session_;
  std::chrono::seconds time_max_ = statement_time_max;
  std::string cancelled_wait_;
  Handle connection_;
  std::map<std::string_view, std::string> prepared_;
  OnDiskFull on_disk_full_;
  bool making_room_ = false;
};

}  // namespace canopy::postgres
