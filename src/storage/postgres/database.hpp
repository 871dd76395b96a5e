// The primary of one PostgreSQL group, with up to four shared connections. Thread-safe, except for
// find_primary() and newer_server_is_back(); calls block and throw Error.
#pragma once

#include <condition_variable>
#include <mutex>

#include "storage/postgres/room.hpp"
#include "storage/postgres/servers.hpp"

namespace canopy::postgres {

class Database {
 public:
  // `client` is the application_name. It must be unique, because it identifies the server
  // processes that this object has abandoned. Objects that share `servers` use the same primary.
  Database(std::shared_ptr<Servers> servers, std::string client)
      : servers_(std::move(servers)), client_(std::move(client)) {}
  ~Database() { close(); }

  // Chooses the server for all further statements. The connection is for the caller alone, and must
  // not outlive this object.
  std::unique_ptr<Connection> find_primary(const Servers::Accept& accept);
  // Whether a server that was given up for one with a lower timeline has returned. Does not block.
  bool newer_server_is_back();

  // Lends a shared connection. Throws NotConnected if `statements` has not been called.
  void use(const std::function<void(Connection&)>& statements);
  Rows run(std::string_view sql, const Parameters& parameters = {});

  // Why the server has just refused a shared connection while none was open; empty if it has not.
  std::string refusal() const;
  Room& room() { return room_; }
  const std::shared_ptr<Servers>& servers() const { return servers_; }

  // Keeps one idle connection once no two were needed for 5 s. Others may be waiting for a slot.
  void close_spare_connections();
  void drop_connections();
  // Makes running and future statements fail.
  void close() { closed_ = true; }

 private:
  std::unique_ptr<Connection> open(Settings server);
  std::unique_ptr<Connection> open_shared();

  const std::shared_ptr<Servers> servers_;
  const std::string client_;
  std::atomic<bool> closed_ = false;
  Room room_;

  mutable std::mutex mutex_;
  std::condition_variable released_;
  std::vector<std::unique_ptr<Connection>> idle_;
  unsigned busy_ = 0;
  std::uint64_t generation_ = 0;
  std::uint64_t choice_ = 0;  // of the server that the idle connections lead to
  std::string refusal_;
  MonoTime refused_;
  MonoTime overlapped_;  // when a second connection was last needed

  Servers::Attempts attempts_;
  MonoTime next_look_;
  std::future<bool> look_;
};

}  // namespace canopy::postgres
