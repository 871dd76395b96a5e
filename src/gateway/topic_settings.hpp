// The daemon's options for topics.
#pragma once

#include "gateway/gateway_settings.hpp"

namespace canopy::node {

// The settings must outlive the table.
void declare_topic_options(OptionTable& table, GatewaySettings& settings);
void declare_topic_limits(OptionTable& table, TopicOptions& values);

}  // namespace canopy::node
