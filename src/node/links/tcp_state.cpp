#include "node/links/tcp_state.hpp"

#include <algorithm>
#include <array>
#include <cstring>
#include <linux/sockios.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <boost/asio/ip/tcp.hpp>

namespace canopy::net {
namespace {

// The C library's tcp_info ends before tcpi_min_rtt, and the kernel's header conflicts with it.
constexpr std::size_t min_rtt_offset = 148;
constexpr std::size_t algorithm_name_bytes = 16;

std::size_t queue_length(int socket, unsigned long request) {
  int bytes = 0;
  return ioctl(socket, request, &bytes) == 0 ? static_cast<std::size_t>(bytes) : 0;
}

boost::asio::ip::address end_address(int socket, int (*query)(int, sockaddr*, socklen_t*)) {
  namespace ip = boost::asio::ip;
  ip::tcp::endpoint end;
  auto size = static_cast<socklen_t>(end.capacity());
  query(socket, end.data(), &size);
  const ip::address address = end.address();
  const bool mapped = address.is_v6() && address.to_v6().is_v4_mapped();
  return mapped ? ip::make_address_v4(ip::v4_mapped, address.to_v6()) : address;
}

}  // namespace

bool is_within_machine(int socket) {
  const auto other = end_address(socket, getpeername);
  return other.is_loopback() || other == end_address(socket, getsockname);
}

void set_unsent_limit(int socket, std::size_t bytes) {
  const auto limit = static_cast<int>(bytes);
  setsockopt(socket, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &limit, sizeof limit);
}

std::size_t unsent_bytes(int socket) { return queue_length(socket, SIOCOUTQNSD); }

std::size_t undelivered_bytes(int socket) { return queue_length(socket, SIOCOUTQ); }

// Setting a send buffer turns the kernel's own sizing off, and the kernel doubles the value.
void set_undelivered_limit(int socket, std::size_t bytes) {
  const int unlocked = 0;
  const auto half = static_cast<int>(bytes / 2);
  if (setsockopt(socket, SOL_SOCKET, SO_BUF_LOCK, &unlocked, sizeof unlocked) == 0 && bytes != 0)
    setsockopt(socket, SOL_SOCKET, SO_SNDBUF, &half, sizeof half);
}

void reset_on_close(int socket) {
  const linger at_once{1, 0};
  setsockopt(socket, SOL_SOCKET, SO_LINGER, &at_once, sizeof at_once);
}

std::string congestion_control(int socket) {
  std::array<char, algorithm_name_bytes + 1> name{};
  socklen_t size = algorithm_name_bytes;
  getsockopt(socket, IPPROTO_TCP, TCP_CONGESTION, name.data(), &size);
  return name.data();
}

bool set_congestion_control(int socket, const std::string& name) {
  return setsockopt(socket, IPPROTO_TCP, TCP_CONGESTION, name.data(),
                    static_cast<socklen_t>(name.size())) == 0;
}

std::optional<PathState> path_state(int socket, Duration since_read) {
  using std::chrono::milliseconds;
  tcp_info info{};
  std::uint32_t shortest = 0;
  std::array<char, std::max(sizeof info, min_rtt_offset + sizeof shortest)> bytes{};
  socklen_t size = bytes.size();
  if (getsockopt(socket, IPPROTO_TCP, TCP_INFO, bytes.data(), &size) != 0) return std::nullopt;
  std::memcpy(&info, bytes.data(), sizeof info);
  std::memcpy(&shortest, bytes.data() + min_rtt_offset, sizeof shortest);
  const bool unread = queue_length(socket, SIOCINQ) != 0;
  // A late acknowledgement of earlier data clears the count of retransmissions, but not the wait.
  const std::uint8_t backoff = info.tcpi_unacked != 0 ? info.tcpi_backoff : 0;
  return PathState{std::chrono::microseconds(info.tcpi_rtt),
                   info.tcpi_total_retrans,
                   unread ? Duration::zero()
                          : std::max<Duration>(milliseconds(info.tcpi_last_data_recv), since_read),
                   milliseconds(info.tcpi_last_ack_recv),
                   std::chrono::microseconds(std::min(shortest, info.tcpi_rtt)),
                   info.tcpi_snd_cwnd < info.tcpi_snd_ssthresh && info.tcpi_ca_state == TCP_CA_Open,
                   std::max({info.tcpi_retransmits, info.tcpi_probes, backoff}),
                   std::chrono::microseconds(info.tcpi_rto),
                   milliseconds(info.tcpi_unacked != 0 ? info.tcpi_last_data_sent : 0)};
}

}  // namespace canopy::net
