// The primary of one PostgreSQL group, with up to four shared connections. Thread-safe; calls
// block and throw Error.
#pragma once

#include <condition_variable>
#include <mutex>

#include "postgres/connection.hpp"

namespace canopy::postgres {

class Database {
 public:
  // `client` is the application_name. It must be unique, because it identifies the server
  // processes that this object has abandoned.
  Database(const std::string& url, const std::string& client);

  // A connection for the caller alone. It must not outlive this object.
  std::unique_ptr<Connection> connect();
  Rows run(std::string_view sql, const Parameters& parameters = {});

  void drop_connections();
  // Tries the other hosts first from now on. A deposed primary may still accept connections.
  void suspect_host();
  // Makes running and future statements fail.
  void close() { closed_ = true; }

 private:
  void rotate_hosts();

  std::atomic<bool> closed_ = false;
  std::mutex mutex_;
  std::condition_variable released_;
  Settings settings_;
  std::vector<std::unique_ptr<Connection>> idle_;
  unsigned busy_ = 0;
  std::uint64_t generation_ = 0;
};

}  // namespace canopy::postgres
