// Asks the kernel which user of this machine is at the other end of a socket.
#pragma once

#include <optional>
#include <string>
#include <sys/types.h>

namespace canopy::net {

// Looks up a group by name, or else reads a numeric id. Not thread-safe.
std::optional<gid_t> find_user_group(const std::string& name);

struct LocalClient {
  uid_t user = static_cast<uid_t>(-1);
  bool allowed = false;
};

// For a Unix socket. Allows this process's user, root, and the members of `group`, whatever the
// socket file's mode.
LocalClient identify_client(int socket, std::optional<gid_t> group);

// The owner of the other end of a TCP connection. There is none unless a process in this network
// namespace has accepted that end or opened it, and has not closed it yet.
std::optional<uid_t> user_at_other_end(int socket);

}  // namespace canopy::net
