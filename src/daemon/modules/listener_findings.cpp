#include "daemon/modules/listener_findings.hpp"

#include <fmt/format.h>

#include "base/options/option_value.hpp"
#include "base/text/url.hpp"
#include "io/http/tls_context.hpp"
#include "node/bootstrap/advertise.hpp"

namespace canopy::node {

void warn_if_exposed(const Module::Listen& listen, std::string_view rights, std::string_view remedy,
                     std::vector<Finding>& findings) {
  if (!listen.endpoint || is_loopback(*listen.endpoint)) return;
  findings.push_back({"access", Finding::Severity::warning,
                      fmt::format("anyone who can reach {} {} can {}", listen.option,
                                  format_endpoint(*listen.endpoint), rights),
                      fmt::format("{}, or listen on loopback.", remedy)});
}

void warn_if_uncertified(const Module::Listen& listen, const std::string& url,
                         const gateway::TlsContext* tls, std::vector<Finding>& findings) {
  if (!tls) return;
  const auto address = parse_endpoint(split_url(url).authority);
  if (!address || tls->covers(address->host)) return;
  findings.push_back(
      {"hostname", Finding::Severity::warning,
       fmt::format("clients refuse {}, because {}-certificate lacks that host", url, listen.option),
       fmt::format("Renew the certificate with --alt-name {}, or let {} listen on a wildcard and "
                   "give --advertise a name that the certificate has.",
                   address->host, listen.option)});
}

}  // namespace canopy::node
