#include "node/disk/cluster_record.hpp"

#include <utility>

#include "io/log.hpp"

namespace canopy::node {

ClusterRecord::ClusterRecord(std::string name, TimerQueue& timers, Keep keep)
    : name_(std::move(name)), timers_(timers), keep_(std::move(keep)) {}

void ClusterRecord::store(const Uuid& cluster) {
  retry_ = TimerQueue::none;
  keep_(cluster, [this, cluster](boost::system::error_code error) { tried(cluster, error); });
}

void ClusterRecord::tried(const Uuid& cluster, boost::system::error_code error) {
  if (!error) {
    if (failures_ > 0) log::info("{}: saved the cluster's UUID", name_);
    return;
  }
  if (failures_++ == 0)
    log::error("{}: cannot save the cluster's UUID: {}: retrying", name_, error.message());
  retry_ = timers_.after(backoff_.next(), [this, cluster] { store(cluster); });
}

}  // namespace canopy::node
