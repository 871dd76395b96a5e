#include "node/links/local_access.hpp"

#include <algorithm>
#include <sys/socket.h>
#include <vector>

#include <grp.h>
#include <unistd.h>

#include "base/number.hpp"

namespace canopy::net {
namespace {

bool has_supplementary_group(int socket, gid_t group) {
  socklen_t size = 0;
  ::getsockopt(socket, SOL_SOCKET, SO_PEERGROUPS, nullptr, &size);  // only yields the size
  std::vector<gid_t> groups(size / sizeof(gid_t));
  return ::getsockopt(socket, SOL_SOCKET, SO_PEERGROUPS, groups.data(), &size) == 0 &&
         std::ranges::find(groups, group) != groups.end();
}

}  // namespace

std::optional<gid_t> find_user_group(const std::string& name) {
  if (const auto* entry = ::getgrnam(name.c_str())) return entry->gr_gid;
  const auto id = read_decimal<gid_t>(name);
  return id == static_cast<gid_t>(-1) ? std::nullopt : id;
}

LocalClient identify_client(int socket, std::optional<gid_t> group) {
  ucred peer{};
  socklen_t size = sizeof peer;
  if (::getsockopt(socket, SOL_SOCKET, SO_PEERCRED, &peer, &size) != 0) return {};
  const bool member = group && (peer.gid == *group || has_supplementary_group(socket, *group));
  return {peer.uid, member || peer.uid == ::geteuid() || peer.uid == 0};
}

}  // namespace canopy::net
