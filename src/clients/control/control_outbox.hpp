// The answers for one client of the control socket that its channel has no room for yet.
//
// The session bounds it: while answers wait it reads no requests, and while anything waits it takes
// no events from subscriptions. Events alone do not stop the reading, because a slow subscriber
// must be able to report its progress. One thread.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>

#include "base/fifo.hpp"
#include "node/links/channel.hpp"
#include "overlay/wire/control_messages.hpp"

namespace canopy::node {

class ControlOutbox {
 public:
  explicit ControlOutbox(net::Channel& channel) : channel_(channel) {}

  void send(std::uint64_t id, control::AnswerEnvelope answer, bool more = false);
  void send_event(std::uint64_t id, control::AnswerEnvelope event);

  // Call when the channel is writable.
  void flush();
  // Call while it is not empty. The waiting functions take turns.
  void when_empty(std::function<void()> resume) { waiting_.push(std::move(resume)); }

  bool empty() const noexcept { return frames_.empty(); }
  bool holds_answers() const noexcept { return holds_answers_; }

 private:
  void enqueue(std::uint64_t id, control::AnswerEnvelope answer, bool more);

  net::Channel& channel_;
  std::deque<wire::EncodedFrame> frames_;
  Fifo<std::function<void()>> waiting_;
  bool holds_answers_ = false;
};

}  // namespace canopy::node
