// Translates between a subscription and the control protocol: its options, and its messages.
#pragma once

#include <canopy/subscription.hpp>

#include "node/client/answers.hpp"
#include "overlay/peer/subscriptions/message_run.hpp"

namespace canopy::client {

control::Join join_for(const GroupName& group, const JoinOptions& options);

// The messages of a Message or MessageBatch answer to a Join of `group`. They share its bytes.
node::Run run_in(const control::AnswerEnvelope& answer, const GroupName& group);

}  // namespace canopy::client
