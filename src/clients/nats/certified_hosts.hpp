// Compares the names in the daemons' certificates. A NATS client verifies every daemon against the
// name to which it first connected, so it can fail over only if all certificates cover one name.
#pragma once

#include <map>
#include <string>
#include <vector>

namespace canopy::gateway {
class TlsContext;
}

namespace canopy::clients::nats {

// Names in lower case, which may start with "*.", and addresses. Empty for a listener without TLS.
using CertifiedHosts = std::vector<std::string>;

CertifiedHosts certified_hosts(const gateway::TlsContext* tls);

// Narrows `own` to what each of the others covers, in turn. Returns the address of the daemon that
// leaves nothing, or an empty string. A loopback name counts only for a daemon on loopback.
std::string first_without_common_host(CertifiedHosts own,
                                      const std::map<std::string, CertifiedHosts>& by_address);

}  // namespace canopy::clients::nats
