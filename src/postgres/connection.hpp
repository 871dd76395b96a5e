// One libpq connection with prepared statements, bound parameters and a deadline in the client,
// because no server setting limits the wait for a synchronous standby. Calls block.
//
// After an Error the statement may or may not have committed, and the connection must be
// discarded. A warning counts as an error: that is how the server reports a commit whose wait for
// replication was cut short.
#pragma once

#include <atomic>
#include <concepts>
#include <cstdint>
#include <map>
#include <memory>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

#include "base/time.hpp"
#include "postgres/url.hpp"

struct pg_conn;
struct pg_result;

namespace canopy::postgres {

class Error : public std::runtime_error {
 public:
  using runtime_error::runtime_error;
};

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
  // Statements fail soon after `closed` becomes true.
  Connection(const Settings& settings, const std::atomic<bool>& closed);
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  // Runs one autocommitted statement. `sql` must be a literal.
  Rows run(std::string_view sql, const Parameters& parameters = {});
  // Runs several statements without parameters.
  void run_script(const char* sql);

  std::string host() const;
  std::string port() const;

 private:
  Rows finish(int sent);
  void wait_until_ready(MonoTime deadline);
  [[noreturn]] void fail() const;

  const std::atomic<bool>& closed_;
  std::string warning_;
  std::unique_ptr<pg_conn, void (*)(pg_conn*)> connection_;
  std::map<std::string_view, std::string> prepared_;
};

}  // namespace canopy::postgres
