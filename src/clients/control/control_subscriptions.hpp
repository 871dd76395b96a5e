// Translates the Join requests of a control client for its session, and encodes their events.
// One thread, the one of the host's loop.
#pragma once

#include "base/mix.hpp"
#include "clients/control/control_outbox.hpp"
#include "clients/control/control_server.hpp"
#include "clients/control/reported_progress.hpp"
#include "clients/session/session.hpp"

namespace canopy::node {

// Each client chooses its own numbers for chains, origins and senders. 0 stays 0.
inline std::uint64_t scoped_to_client(std::uint64_t client, std::uint64_t number) {
  return number == 0 ? 0 : mix64(mix64(client) + number);
}

class ControlSubscriptions {
 public:
  ControlSubscriptions(const ControlLimits& limits, clients::Session& session,
                       ControlOutbox& outbox, std::uint64_t client)
      : limits_(limits), session_(session), outbox_(outbox), client_(client) {}

  // The subscription's id is that of the request, in decimal.
  void join(std::uint64_t id, const control::Join& request);
  void on_progress(const control::Progress& report);

 private:
  JoinOptions options_of(const control::Join& request) const;

  const ControlLimits& limits_;
  clients::Session& session_;
  ControlOutbox& outbox_;
  std::uint64_t client_;
  std::shared_ptr<clients::ReportedProgress> progress_;
};

}  // namespace canopy::node
