// The warnings of `canopy doctor` that all client listeners have in common.
#pragma once

#include "daemon/module.hpp"

namespace canopy::gateway {
class TlsContext;
}

namespace canopy::node {

// For a listener that accepts anonymous clients. Warns unless it is on loopback.
void warn_if_exposed(const Module::Listen& listen, std::string_view rights, std::string_view remedy,
                     std::vector<Finding>& findings);

// Warns if the certificate lacks the host of the URL that the daemon prints. `tls` may be null.
void warn_if_uncertified(const Module::Listen& listen, const std::string& url,
                         const gateway::TlsContext* tls, std::vector<Finding>& findings);

}  // namespace canopy::node
