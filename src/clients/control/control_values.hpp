// Converts between the values of the public interface and the messages of the control socket.
// Plain functions.
#pragma once

#include <string>
#include <vector>

#include <canopy/error.hpp>
#include <canopy/inspect.hpp>
#include <canopy/message.hpp>
#include <canopy/publish.hpp>
#include <canopy/request.hpp>

#include "overlay/wire/control_messages.hpp"

namespace canopy::node {

template <class Named>
GroupName group_named_by(const Named& named) {
  return {named.name(), named.creator()};
}

control::Greeting to_answer(const NodeStatus& status);
control::Published to_answer(const PublishResult& result);
control::AnswerEnvelope to_answer(const Message& message);
control::AnswerEnvelope to_answer(const Message& run, std::uint32_t count);
control::Presence to_answer(const Presence& presence);
control::RequestEnded to_answer(const RequestEnded& ended);
control::Gap to_answer(const Gap& gap);
control::Lost to_answer(const Lost& lost);
control::Failure to_answer(const boost::system::error_code& error);
control::Failure failure_answer(errc error, std::string text);

// Each reply, and the end.
std::vector<control::AnswerEnvelope> to_answers(const RequestResult& result,
                                                const boost::system::error_code& error);

}  // namespace canopy::node
