// Keeps other web pages from using a daemon through their visitors' browsers. The Origin check
// stops cross-site requests, and the Host check stops DNS rebinding. Immutable.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "clients/web/transport/response.hpp"
#include "gateway/aws/cors.hpp"

namespace canopy::clients::web {

enum class RouteKind : std::uint8_t {
  monitoring,  // needs no token
  page,        // needs no token, and other sites may link to it
  api,
  stream,  // like api, but also takes the token in the query, as browsers cannot send headers
};

class SitePolicy {
 public:
  SitePolicy(const std::string& listen_host, const std::vector<std::string>& hosts,
             const std::vector<std::string>& origins, bool anonymous);

  std::optional<Result> refusal(const gateway::Request& request, RouteKind kind) const;
  bool lists_origin(std::string_view origin) const { return origins_.allows(origin); }

 private:
  bool allows_host(std::string_view host) const;

  std::vector<std::string> hosts_;  // in lower case
  gateway::CorsPolicy origins_;
  bool loopback_;
  bool checks_api_host_;
};

}  // namespace canopy::clients::web
