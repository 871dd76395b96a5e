#include "node/bootstrap/advertise.hpp"

#include <algorithm>
#include <cstring>
#include <map>
#include <memory>
#include <net/if.h>
#include <optional>
#include <ranges>

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/address.hpp>
#include <boost/asio/ip/udp.hpp>
#include <ifaddrs.h>

#include "base/options/option_value.hpp"
#include "io/descriptors.hpp"
#include "node/links/resolver.hpp"

namespace canopy::node {
namespace {

namespace ip = boost::asio::ip;

// Addresses of the Internet that are nobody's (RFC 5737, RFC 3849).
constexpr const char* far_v4 = "192.0.2.1";
constexpr const char* far_v6 = "2001:db8::1";

// This end of the way to an address; connecting a UDP socket sends nothing.
std::optional<std::string> source_towards(const ip::address& target) {
  boost::system::error_code error;
  boost::asio::io_context context;
  ip::udp::socket socket(context);
  const ip::udp::endpoint remote(target, 9);
  net::open_socket(socket, remote.protocol(), error);
  if (!error) socket.connect(remote, error);
  if (error) return std::nullopt;
  const ip::address source = socket.local_endpoint(error).address();
  if (error || source.is_unspecified()) return std::nullopt;
  return source.to_string();
}

// Without loopback and link-local addresses. The interfaces must have all of the `flags`.
std::vector<std::string> interface_addresses(int family, unsigned flags) {
  std::vector<std::string> addresses;
  ifaddrs* first = nullptr;
  if (::getifaddrs(&first) != 0) return addresses;
  const std::unique_ptr<ifaddrs, void (*)(ifaddrs*)> owner(first, ::freeifaddrs);
  for (const ifaddrs* entry = first; entry; entry = entry->ifa_next) {
    if (!entry->ifa_addr || entry->ifa_addr->sa_family != family ||
        (entry->ifa_flags & flags) != flags)
      continue;
    ip::udp::endpoint endpoint;
    std::memcpy(endpoint.data(), entry->ifa_addr,
                family == AF_INET ? sizeof(sockaddr_in) : sizeof(sockaddr_in6));
    const ip::address address = endpoint.address();
    const bool link_local = address.is_v6() ? address.to_v6().is_link_local()
                                            : address.to_string().starts_with("169.254.");
    if (!address.is_loopback() && !link_local) addresses.push_back(address.to_string());
  }
  return addresses;
}

// Numeric seeds take precedence, so names are looked up only if there are none.
std::vector<ip::address> seed_addresses(const std::vector<std::string>& seeds) {
  constexpr std::chrono::seconds lookup_time_max{2};
  std::vector<ip::address> addresses;
  std::vector<Endpoint> names;
  for (const std::string& seed : seeds) {
    const auto endpoint = parse_endpoint(seed);
    if (!endpoint) continue;
    boost::system::error_code not_numeric;
    const ip::address address = ip::make_address(endpoint->host, not_numeric);
    if (not_numeric) names.push_back(*endpoint);
    if (!not_numeric && !address.is_loopback()) addresses.push_back(address);
  }
  if (!addresses.empty() || names.empty()) return addresses;

  boost::asio::io_context context;
  auto waiting = boost::asio::make_work_guard(context);
  net::Resolver resolver(context);
  std::map<net::Resolver::Number, std::vector<ip::tcp::endpoint>> results;  // in the seeds' order
  for (const Endpoint& name : names) {
    resolver.resolve(name, [&](net::Resolver::Number number, const auto& result) {
      results[number] = result ? *result : std::vector<ip::tcp::endpoint>();
      if (results.size() == names.size()) waiting.reset();
    });
  }
  context.run_for(lookup_time_max);
  for (const auto& [number, endpoints] : results) {
    for (const ip::tcp::endpoint& endpoint : endpoints) {
      const ip::address address = endpoint.address();
      if (!address.is_loopback() && !(address.is_v6() && address.to_v6().is_link_local()))
        addresses.push_back(address);
    }
  }
  // A host often resolves its own name to another interface than its peers do.
  std::stable_partition(addresses.begin(), addresses.end(), [](const ip::address& address) {
    return source_towards(address) != address.to_string();
  });
  return addresses;
}

std::optional<std::string> source_towards_seeds(const std::vector<ip::address>& seeds, bool v6) {
  for (const ip::address& address : seeds) {
    if (address.is_v6() != v6) continue;
    if (auto source = source_towards(address)) return source;
  }
  return std::nullopt;
}

// A wildcard of IPv6 takes both families.
std::vector<std::string> usable_addresses(const ip::address& wildcard, unsigned flags) {
  std::vector<std::string> hosts = interface_addresses(AF_INET, flags);
  if (wildcard.is_v6())
    for (std::string& host : interface_addresses(AF_INET6, flags)) hosts.push_back(std::move(host));
  return hosts;
}

std::vector<std::string> routed_addresses(const ip::address& wildcard,
                                          const std::vector<std::string>& seeds) {
  std::vector<std::string> hosts;
  const std::vector<ip::address> towards = seed_addresses(seeds);
  const auto add = [&](bool v6) {
    auto source = source_towards_seeds(towards, v6);
    if (!source) source = source_towards(ip::make_address(v6 ? far_v6 : far_v4));
    if (source) hosts.push_back(*source);
  };
  add(false);
  if (wildcard.is_v6()) add(true);
  return hosts;
}

}  // namespace

std::vector<Endpoint> advertised(const std::vector<std::string>& given, const Endpoint& listening,
                                 const std::vector<std::string>& seeds) {
  std::vector<Endpoint> addresses;
  for (const std::string& text : given)
    if (auto endpoint = parse_endpoint(text)) addresses.push_back(*endpoint);
  if (!addresses.empty()) return addresses;
  boost::system::error_code error;
  const ip::address address = ip::make_address(listening.host, error);
  if (error || !address.is_unspecified()) return {listening};
  for (const std::string& host : routed_addresses(address, seeds))
    addresses.push_back({host, listening.port});
  if (addresses.empty()) {
    const std::vector<std::string> hosts = usable_addresses(address, IFF_RUNNING);
    if (!hosts.empty()) addresses.push_back({hosts.front(), listening.port});
  }
  if (addresses.empty())
    addresses.push_back({address.is_v6() ? "::1" : "127.0.0.1", listening.port});
  return addresses;
}

std::optional<std::string> replacement_address(const std::vector<std::string>& current,
                                               const Endpoint& listening,
                                               const std::vector<std::string>& seeds) {
  boost::system::error_code not_numeric;
  const ip::address wildcard = ip::make_address(listening.host, not_numeric);
  if (not_numeric || !wildcard.is_unspecified()) return std::nullopt;
  const auto is_current = [&](const std::string& host) {
    return std::ranges::count(current, format_endpoint({host, listening.port})) != 0;
  };
  const std::vector<std::string> held = usable_addresses(wildcard, 0);
  std::vector<std::string> hosts = routed_addresses(wildcard, seeds);
  // A bridge for containers must not stand in for the interface that leads to the seeds.
  if (hosts.empty() && seeds.empty()) hosts = usable_addresses(wildcard, IFF_RUNNING);
  if (held.empty() || hosts.empty()) return std::nullopt;
  // An interface keeps its address while its cable is pulled.
  if (std::ranges::none_of(held, is_current)) return hosts.front();
  // A host that keeps its IPv6 address may still have lost the IPv4 one, or the other way round.
  for (const std::string& host : hosts) {
    const auto is_same_family = [&](const std::string& other) {
      return other.contains(':') == host.contains(':');
    };
    const auto is_advertised = [&](const std::string& address) {
      return address.starts_with('[') == host.contains(':');
    };
    if (std::ranges::any_of(current, is_advertised) &&
        std::ranges::none_of(held | std::views::filter(is_same_family), is_current))
      return host;
  }
  return std::nullopt;
}

Endpoint reachable_address(const Endpoint& listening, const std::vector<std::string>& advertised) {
  boost::system::error_code not_numeric;
  const ip::address bound = ip::make_address(listening.host, not_numeric);
  if (not_numeric || !bound.is_unspecified()) return listening;
  for (const std::string& text : advertised) {
    const auto endpoint = parse_endpoint(text);
    if (!endpoint) continue;
    const ip::address address = ip::make_address(endpoint->host, not_numeric);
    if (not_numeric || (!address.is_unspecified() && (address.is_v4() || bound.is_v6())))
      return {endpoint->host, listening.port};
  }
  return {bound.is_v6() ? "::1" : "127.0.0.1", listening.port};
}

bool is_loopback(const Endpoint& endpoint) {
  boost::system::error_code not_numeric;
  return endpoint.host == "localhost" || ip::make_address(endpoint.host, not_numeric).is_loopback();
}

}  // namespace canopy::node
