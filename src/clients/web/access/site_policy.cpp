#include "clients/web/access/site_policy.hpp"

#include <algorithm>

#include <boost/asio/ip/address.hpp>
#include <fmt/format.h>

#include "base/text/wildcard.hpp"
#include "io/http/http_text.hpp"

namespace canopy::clients::web {
namespace {

std::optional<boost::asio::ip::address> numeric_host(std::string_view host) {
  if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
  error_code error;
  const auto address = boost::asio::ip::make_address(std::string(host), error);
  return error ? std::nullopt : std::optional(address);
}

bool is_loopback_host(std::string_view host) {
  const auto address = numeric_host(host);
  return address ? address->is_loopback() : gateway::equal_ignoring_case(host, "localhost");
}

// Either scheme matches, because a proxy may have terminated TLS.
bool is_own_origin(std::string_view origin, std::string_view host) {
  const std::string own = queue::lowered(host);
  return origin == "http://" + own || origin == "https://" + own;
}

}  // namespace

SitePolicy::SitePolicy(const std::string& listen_host, const std::vector<std::string>& hosts,
                       const std::vector<std::string>& origins, bool anonymous)
    : hosts_{"localhost", queue::lowered(listen_host)},
      origins_(origins),
      loopback_(is_loopback_host(listen_host)),
      checks_api_host_(loopback_ || anonymous || !hosts.empty()) {
  for (const std::string& host : hosts)
    hosts_.push_back(queue::lowered(gateway::without_port(host)));
}

bool SitePolicy::allows_host(std::string_view host) const {
  return host.empty() || numeric_host(host) ||
         std::ranges::find(hosts_, queue::lowered(host)) != hosts_.end();
}

std::optional<Result> SitePolicy::refusal(const gateway::Request& request, RouteKind kind) const {
  const std::string_view authority = request.field("host");
  const std::string_view host = gateway::without_port(authority);
  if ((kind == RouteKind::monitoring ? loopback_ : checks_api_host_) && !allows_host(host))
    return failure(403, "forbidden_host",
                   fmt::format("the Host '{}' is not allowed: list it with --http-host", host));

  const std::string_view origin = request.field("origin");
  if (!origin.empty() && !is_own_origin(origin, authority) && !lists_origin(origin))
    return failure(
        403, "forbidden_origin",
        fmt::format("the Origin '{}' is not allowed: list it with --http-origin", origin));

  // Browsers send no Origin for images, scripts and frames.
  const std::string_view site = request.field("sec-fetch-site");
  if (origin.empty() && kind >= RouteKind::api && (site == "cross-site" || site == "same-site"))
    return failure(403, "forbidden_origin", "a request from another site needs an Origin header");
  return std::nullopt;
}

}  // namespace canopy::clients::web
