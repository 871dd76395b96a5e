#include "clients/control/control_outbox.hpp"

#include <utility>

#include "clients/control/control_values.hpp"
#include "overlay/wire/control_codec.hpp"

namespace canopy::node {

void ControlOutbox::send(std::uint64_t id, control::AnswerEnvelope answer, bool more) {
  enqueue(id, std::move(answer), more);
  holds_answers_ = !empty();
}

void ControlOutbox::send_event(std::uint64_t id, control::AnswerEnvelope event) {
  enqueue(id, std::move(event), false);
}

void ControlOutbox::enqueue(std::uint64_t id, control::AnswerEnvelope answer, bool more) {
  auto frame = control::encode(id, std::move(answer), more);
  if (!frame) frame = control::encode(id, control::make_answer(to_answer(frame.error())));
  if (!empty() || !channel_.send(*frame)) frames_.push_back(std::move(*frame));
}

void ControlOutbox::flush() {
  for (; !empty(); frames_.pop_front())
    if (!channel_.send(frames_.front())) return;
  holds_answers_ = false;
  while (empty() && !waiting_.empty()) waiting_.pop()();
}

}  // namespace canopy::node
