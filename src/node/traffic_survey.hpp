// Finds the cluster's busiest names, and answers other peers that do. For the overlay's thread.
//
// A survey asks every peer three times. The first round makes the peers count. After one window,
// the second fetches a sample of each peer's names, and their sum gives the candidates. The third
// fetches the candidates' exact counts. The size of an answer does not depend on the number of
// names, and a peer counts only between the first two rounds.
#pragma once

#include "node/census_taker.hpp"
#include "node/traffic.hpp"
#include "overlay/peer/memberships/memberships.hpp"

namespace canopy::node {

class TrafficSurvey {
 public:
  TrafficSurvey(const OperationContext& node, durable::Parts& peer, CensusTaker& census,
                Memberships& memberships);
  TrafficSurvey(const TrafficSurvey&) = delete;
  TrafficSurvey& operator=(const TrafficSurvey&) = delete;

  void start(TrafficOptions options, std::shared_ptr<Operation<Traffic>> done);

 private:
  struct Run;

  void ask(const std::shared_ptr<Run>& run, durable::Call call,
           std::function<void(const calls::Census&)> then);
  void take_samples(const std::shared_ptr<Run>& run);
  errc answer(const durable::TrafficRequest& request, durable::TrafficReport& report);
  bool is_subscribed(const wire::GroupName& name);

  const OperationContext& node_;
  durable::Parts& peer_;
  CensusTaker& census_;
  Memberships& memberships_;
  std::size_t running_ = 0;
};

}  // namespace canopy::node
