// Decides who may use a Unix socket, by the credentials that the kernel recorded at connect().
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

// Allows this process's user, root, and the members of `group`, whatever the socket file's mode.
LocalClient identify_client(int socket, std::optional<gid_t> group);

}  // namespace canopy::net
