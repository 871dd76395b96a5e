#include "gateway/aws/forwarding.hpp"

#include <algorithm>

#include "io/http/http_text.hpp"

namespace canopy::gateway {

namespace {

// In a list, the first element is from the proxy that is nearest to the client.
std::string_view first_element(const Request& request, std::string_view header) {
  const std::string_view list = request.field(header);
  return trim_header_space(list.substr(0, list.find(',')));
}

std::vector<std::string_view> all_elements(const Request& request, std::string_view header) {
  std::vector<std::string_view> elements;
  for (const Field& field : request.fields)
    if (equal_ignoring_case(field.name, header))
      for_each_part(field.value, ',', [&](std::string_view element) {
        elements.push_back(trim_header_space(element));
      });
  return elements;
}

// Reads an X-Forwarded-* header, or else the equivalent parameter of Forwarded (RFC 7239).
std::string_view forwarded_value(const Request& request, std::string_view header,
                                 std::string_view label) {
  std::string_view value = first_element(request, header);
  if (!value.empty()) return value;
  for_each_part(first_element(request, "forwarded"), ';', [&](std::string_view pair) {
    pair = trim_header_space(pair);
    if (equal_ignoring_case(pair.substr(0, label.size()), label)) value = pair.substr(label.size());
  });
  const bool quoted = value.size() >= 2 && value.front() == '"' && value.back() == '"';
  return quoted ? value.substr(1, value.size() - 2) : value;
}

bool is_https(std::string_view scheme) { return equal_ignoring_case(scheme, "https"); }

BaseUrl base_url_from_headers(const Request& request, std::string_view default_host) {
  const std::string_view scheme = forwarded_value(request, "x-forwarded-proto", "proto=");
  const bool secure = is_https(scheme) || (request.secure && !equal_ignoring_case(scheme, "http"));
  std::string_view host = request.field("host");
  if (host.empty()) host = default_host;
  const std::string_view port = first_element(request, "x-forwarded-port");
  const bool has_port = is_port(port);
  // If the proxy reports the same host and no port, Host is the only source of the port.
  const std::string_view outer = forwarded_value(request, "x-forwarded-host", "host=");
  if (is_authority(outer) && (has_port || outer != without_port(host))) host = outer;

  BaseUrl url;
  url.origin.append(secure ? "https://" : "http://").append(host);
  if (has_port && port != (secure ? "443" : "80") && host == without_port(host))
    url.origin.append(":").append(port);
  const std::string_view prefix =
      without_trailing_slashes(first_element(request, "x-forwarded-prefix"));
  if (!prefix.empty() && longest_prefix(prefix) == prefix) url.prefix = prefix;
  return url;
}

bool is_trusted_proxy(std::string_view address, const ProxyOptions& options) {
  if (options.trusted_proxies.empty()) return false;
  const auto parsed = queue::parse_ip_address(address);
  return parsed && std::ranges::any_of(options.trusted_proxies, [&](const queue::IpRange& range) {
           return range.contains(*parsed);
         });
}

// Some proxies report ADDRESS:PORT or [ADDRESS]:PORT.
std::string_view address_of_hop(std::string_view hop) {
  if (queue::parse_ip_address(hop)) return hop;
  hop = without_port(hop);
  if (hop.starts_with('[') && hop.ends_with(']')) hop = hop.substr(1, hop.size() - 2);
  return queue::parse_ip_address(hop) ? hop : "unknown";
}

}  // namespace

ClientRoute route_of(const Request& request, std::string_view peer, const ProxyOptions& options,
                     std::string_view default_host) {
  ClientRoute route{
      options.public_url ? *options.public_url : base_url_from_headers(request, default_host),
      options.public_url.has_value(), std::string(peer), request.secure};
  if (!is_trusted_proxy(peer, options)) return route;
  route.prefix_is_trusted = true;
  // Forwarded is not read here: a proxy that sets only X-Forwarded-* passes the client's on.
  const auto schemes = all_elements(request, "x-forwarded-proto");
  if (!schemes.empty()) route.secure = std::ranges::all_of(schemes, is_https);
  // Each proxy appends its own peer. The client can have written anything before its own address.
  for (auto hops = all_elements(request, "x-forwarded-for"); !hops.empty(); hops.pop_back()) {
    route.address = address_of_hop(hops.back());
    if (!is_trusted_proxy(route.address, options)) break;
  }
  return route;
}

}  // namespace canopy::gateway
