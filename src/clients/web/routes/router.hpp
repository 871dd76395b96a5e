// Finds the route of a request, checks its Host, Origin and token, and calls the handler. Used on
// the node's executor only.
#pragma once

#include <memory>
#include <utility>

#include "clients/web/access/site_policy.hpp"
#include "clients/web/routes/handlers.hpp"
#include "io/log_limit.hpp"

namespace canopy::clients::web {

struct HttpRoute;

class Router {
 public:
  // If the listener `is_exposed`, the metrics need a token.
  Router(Backend& backend, SitePolicy sites, std::size_t streams_max, bool is_exposed)
      : backend_(backend),
        sites_(std::move(sites)),
        streams_max_(streams_max),
        is_exposed_(is_exposed) {}

  void handle(const std::shared_ptr<HttpSession>& session);
  const SitePolicy& sites() const noexcept { return sites_; }

 private:
  void observe(HttpSession& session, const HttpRoute* route);
  void authorize_and_call(const HttpRoute& route, const std::shared_ptr<HttpSession>& http,
                          std::string name);
  void refuse(HttpSession& session, const Result& refusal);
  void log_refusal(HttpSession& session, const Result& refusal);

  Backend& backend_;
  const SitePolicy sites_;
  const std::size_t streams_max_;
  const bool is_exposed_;
  net::LogLimit log_limit_;
};

}  // namespace canopy::clients::web
