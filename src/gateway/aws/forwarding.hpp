// Reconstructs how a request looked before it passed through reverse proxies. Pure functions.
//
// Anyone's forwarding headers shape the URLs in the response to that same request. Only a trusted
// proxy's headers change what policies, signature checks and the log see.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/text/ip_range.hpp"
#include "gateway/aws/base_url.hpp"
#include "io/http/http_request.hpp"

namespace canopy::gateway {

struct ProxyOptions {
  std::optional<BaseUrl> public_url;  // takes precedence over all headers
  std::vector<queue::IpRange> trusted_proxies;
};

struct ClientRoute {
  BaseUrl base_url;
  bool prefix_is_trusted = false;
  std::string address;  // "unknown" if a trusted proxy reported something that is not an address
  bool secure = false;
};

// `peer` is the connection's remote address. `default_host` stands in for a missing Host.
ClientRoute route_of(const Request& request, std::string_view peer, const ProxyOptions& options,
                     std::string_view default_host);

}  // namespace canopy::gateway
