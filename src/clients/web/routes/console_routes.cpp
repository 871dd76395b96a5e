// Serves the console's files and the OpenAPI description. They hold no data about the cluster.
#include "clients/web/routes/assets.hpp"
#include "clients/web/routes/handlers.hpp"

namespace canopy::clients::web {
namespace {

std::string_view content_type_of(std::string_view name) {
  if (name.ends_with(".html")) return "text/html; charset=utf-8";
  if (name.ends_with(".js")) return "text/javascript; charset=utf-8";
  if (name.ends_with(".css")) return "text/css; charset=utf-8";
  return name.ends_with(".svg") ? "image/svg+xml" : "application/yaml";
}

void serve_asset(HttpSession& session, std::string_view name, unsigned status = 200) {
  const std::string_view content = find_asset(name);
  if (content.empty()) throw InvalidRequest("there is no such file", 404, "not_found");
  // With trusted types, the browser refuses to parse any string as HTML or script.
  session.add_header("Content-Security-Policy",
                     "default-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors "
                     "'none'; require-trusted-types-for 'script'");
  session.add_header("Referrer-Policy", "same-origin");
  session.respond(Response{status, content_type_of(name), std::string(content)});
}

}  // namespace

// A browser cannot send a token when it navigates, so the body of the refusal is the same page,
// which then asks for one.
void get_console(Exchange& exchange) {
  serve_asset(*exchange.http, "index.html",
              exchange.session.client().may(Rights::inspect) ? 200 : 401);
}

void get_asset(Exchange& exchange) { serve_asset(*exchange.http, exchange.name); }

void get_openapi(Exchange& exchange) { serve_asset(*exchange.http, "openapi.yaml"); }

}  // namespace canopy::clients::web
