#include "clients/nats/certified_hosts.hpp"

#include <algorithm>
#include <cctype>
#include <set>

#include "base/options/option_value.hpp"
#include "io/http/tls_context.hpp"
#include "node/bootstrap/advertise.hpp"
#include "node/links/tls/x509.hpp"

namespace canopy::clients::nats {
namespace {

bool covers_host(const std::string& certified, const std::string& host) {
  if (certified == host) return true;
  const std::size_t dot = host.find('.');
  return certified.starts_with("*.") && dot != std::string::npos &&
         std::string_view(host).substr(dot) == std::string_view(certified).substr(1);
}

}  // namespace

CertifiedHosts certified_hosts(const gateway::TlsContext* tls) {
  if (!tls) return {};
  const auto context = tls->current();
  const X509& certificate = *SSL_CTX_get0_certificate(context->native_handle());
  CertifiedHosts hosts = net::host_names(certificate);
  if (hosts.empty()) hosts = net::certified_names(certificate);  // its common name
  for (std::string& host : hosts)
    for (char& c : host) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  return hosts;
}

std::string first_without_common_host(CertifiedHosts own,
                                      const std::map<std::string, CertifiedHosts>& by_address) {
  for (const auto& [address, hosts] : by_address) {
    std::set<std::string> common;
    for (const std::string& here : own) {
      for (const std::string& there : hosts) {
        if (covers_host(here, there)) common.insert(there);
        if (covers_host(there, here)) common.insert(here);
      }
    }
    if (const auto endpoint = parse_endpoint(address); endpoint && !node::is_loopback(*endpoint))
      std::erase_if(common, [](const std::string& host) { return node::is_loopback({host, 0}); });
    if (common.empty()) return address;
    own.assign(common.begin(), common.end());
  }
  return {};
}

}  // namespace canopy::clients::nats
