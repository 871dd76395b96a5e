#include "overlay/pastry/body_peers.hpp"

namespace canopy::pastry {

void collect_body_peers(const wire::RoutedBody& body, std::vector<PeerRef>& in_use) {
  const auto add = [&](const wire::Peers& peers) {
    for (const PeerRef peer : peers)
      if (peer) in_use.push_back(peer);
  };
  const auto add_origin = [&](const auto& message) {
    if constexpr (requires { message.origin; }) add({message.origin});
  };
  visit(add_origin, body);
  if (const auto* trace = get_if<wire::RouteTrace>(&body)) add(trace->hops);
  if (const auto* data = get_if<wire::RecoveryData>(&body)) add(data->peers);
  if (const auto* call = get_if<wire::LoanCall>(&body)) add(call->children);
  if (const auto* join = get_if<wire::GroupJoin>(&body)) add({join->child});
  if (const auto* request = get_if<wire::JoinRequest>(&body)) {
    add({request->joiner});
    for (const auto& row : request->rows) add(row.peers);
  } else if (const auto* anycast = get_if<wire::Anycast>(&body)) {
    add(anycast->visited);
    add(anycast->to_visit);
    add(anycast->passed_over);
  }
}

void collect_body_peers(const wire::Routed& message, std::vector<PeerRef>& in_use) {
  in_use.insert(in_use.end(), message.leaving.begin(), message.leaving.end());
  if (message.body) collect_body_peers(*message.body, in_use);
}

}  // namespace canopy::pastry
