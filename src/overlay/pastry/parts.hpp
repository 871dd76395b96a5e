// The classes that make up a Pastry node. Each refers only to those declared before it.
#pragma once

#include "overlay/pastry/membership.hpp"

namespace canopy::pastry {

struct Parts {
  NodeState& state;
  Application& application;
  Prober prober{state};
  Router router{state, prober};
  HopAcks acks{state};
  Leases leases{state, prober};
  Takeovers takeovers{};
  Measurer measurer{state, prober};
  TableRepair table_repair{state, measurer};
  Maintenance maintenance{state, prober, measurer};
  Meeting meeting{state, prober};
  JoinHelper helper{state};
  Inspections inspections{state};
  Forwarder forwarder{state,  application, prober, router,     acks,
                      leases, takeovers,   helper, inspections};
  Activation activation{state, application, prober, measurer, maintenance, forwarder};
  Membership membership{state,        application, prober,  leases,    takeovers,
                        table_repair, maintenance, meeting, forwarder, activation};
};

// Passes a received message to the parts that it concerns. Defined in receive.cpp.
void dispatch(Parts& parts, PeerRef from, wire::Message& message);

}  // namespace canopy::pastry
