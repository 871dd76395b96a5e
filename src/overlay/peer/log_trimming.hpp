// Changes a log's retention, and purges it. One call removes at most 4,096 chunks, so that appends
// go on in between; these functions repeat it until nothing is left to remove.
#pragma once

#include <canopy/durable.hpp>

#include "overlay/durable/log_caller.hpp"

namespace canopy::node {

Retention retention_of(const durable::Head& head);

// `call` names the group and has the proof; its kind is set here. `caller` must outlive the work.
void set_retention(durable::LogCaller& caller, durable::Call call, const RetentionChange& change,
                   std::function<void(boost::system::error_code, const Retention&)> done);
void purge_log(durable::LogCaller& caller, durable::Call call,
               const std::optional<ReplayStart>& before,
               std::function<void(boost::system::error_code, const PurgeResult&)> done);

}  // namespace canopy::node
