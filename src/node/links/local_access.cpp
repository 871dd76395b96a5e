#include "node/links/local_access.hpp"

#include <algorithm>
#include <cstring>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <sys/socket.h>
#include <vector>

#include <boost/asio/ip/tcp.hpp>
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

// Writes one end of a connection as sock_diag(7) wants it. Returns its address family, or 0.
std::uint8_t write_end(int socket, int (*query)(int, sockaddr*, socklen_t*), __be32* address,
                       __be16& port) {
  boost::asio::ip::tcp::endpoint end;
  auto size = static_cast<socklen_t>(end.capacity());
  if (query(socket, end.data(), &size) != 0) return 0;
  port = htons(end.port());
  if (end.address().is_v4())
    std::memcpy(address, end.address().to_v4().to_bytes().data(), sizeof(in_addr));
  else
    std::memcpy(address, end.address().to_v6().to_bytes().data(), sizeof(in6_addr));
  return static_cast<std::uint8_t>(end.protocol().family());
}

template <class Body>
struct NetlinkMessage {
  nlmsghdr header{};
  Body body{};
};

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

std::optional<uid_t> user_at_other_end(int socket) {
  NetlinkMessage<inet_diag_req_v2> request;
  request.header = {sizeof request, SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST, 0, 0};
  inet_diag_sockid& wanted = request.body.id;
  request.body.sdiag_protocol = IPPROTO_TCP;
  request.body.sdiag_family =
      write_end(socket, ::getpeername, wanted.idiag_src, wanted.idiag_sport);
  write_end(socket, ::getsockname, wanted.idiag_dst, wanted.idiag_dport);
  std::ranges::fill(wanted.idiag_cookie, INET_DIAG_NOCOOKIE);
  NetlinkMessage<inet_diag_msg> answer;
  // The kernel has answered by the time that send() returns.
  const int kernel = ::socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_SOCK_DIAG);
  if (kernel < 0) return std::nullopt;
  ::send(kernel, &request, sizeof request, 0);
  ::recv(kernel, &answer, sizeof answer, MSG_DONTWAIT);
  ::close(kernel);
  // Without that connection, the kernel describes a listener on the port, which has no remote port.
  // A socket that was closed has no inode, and seems to belong to root.
  if (answer.header.nlmsg_type != SOCK_DIAG_BY_FAMILY ||
      answer.body.id.idiag_dport != wanted.idiag_dport || answer.body.idiag_inode == 0)
    return std::nullopt;
  return answer.body.idiag_uid;
}

}  // namespace canopy::net
