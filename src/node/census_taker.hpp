// Compiles the lists of the whole cluster, and answers other peers that do. For the overlay's
// thread.
#pragma once

#include <memory>
#include <string>

#include <canopy/census.hpp>

#include "io/clock.hpp"
#include "io/operation.hpp"
#include "overlay/calls/census.hpp"
#include "overlay/durable/parts.hpp"
#include "overlay/peer/common/operation_context.hpp"

namespace canopy::node {

class GonePeers;

class CensusTaker {
 public:
  CensusTaker(const OperationContext& node, durable::Parts& peer, const GonePeers& gone);
  CensusTaker(const CensusTaker&) = delete;
  CensusTaker& operator=(const CensusTaker&) = delete;

  // Empty once the gateway has closed.
  void set_gateway_url(std::string url) { gateway_url_ = std::move(url); }

  void list_groups(const GroupListOptions& options,
                   const std::shared_ptr<Operation<GroupList>>& done);
  void list_peers(const std::shared_ptr<Operation<PeerList>>& done);
  // `done` gets the census, whose `lost` has the neighbours that have failed.
  void ask_all(durable::Call call, std::function<void(const calls::Census&)> done,
               Duration timeout = calls::census_answer_timeout);

  std::function<errc(const durable::TrafficRequest&, durable::TrafficReport&)> answer_traffic;
  std::function<void(const durable::SubscriberRequest&, durable::Listing&)> answer_subscribers;

 private:
  template <class List, class Combine>
  void take(durable::Call call, const std::shared_ptr<Operation<List>>& done, Combine combine);
  std::vector<PeerDescriptor> leaves() const;
  durable::Answer describe_process() const;

  const OperationContext& node_;
  durable::Parts& peer_;
  const GonePeers& gone_;
  const MonoTime started_at_ = net::mono_now();
  std::string gateway_url_;
  std::size_t running_ = 0;
};

}  // namespace canopy::node
