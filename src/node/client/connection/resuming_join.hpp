// One subscription's Join request. It is sent again to each daemon that the uplink reaches, and
// after a temporary failure, and then continues where the previous one has ended. For the uplink's
// thread.
#pragma once

#include "node/client/connection/resume_point.hpp"
#include "node/client/connection/uplink.hpp"

namespace canopy::client {

class ResumingJoin {
 public:
  enum class State : std::uint8_t {
    waiting,  // no request is open, and start() sends one
    joining,  // the request has had no answer
    joined,
    ended,  // by cancel(), by the end of a replay, or by a failure that is not retried
  };

  // The owner may be destroyed within `request`, `interrupted`, or its last `answered`.
  struct Hooks {
    // Returns nothing if the owner is not ready. It then has to call start() again.
    std::function<std::optional<control::Join>()> request;
    // Gets every answer but the failures that are retried. A report of a possible loss follows a
    // Joined that does not continue the previous request.
    std::function<void(const control::AnswerEnvelope&)> answered;
    std::function<bool(const control::Failure&)> retries;
    // The request has ended, and the daemon no longer keeps its jobs for this client.
    std::function<void()> interrupted;
  };

  ResumingJoin(Uplink& uplink, Hooks hooks) : uplink_(uplink), hooks_(std::move(hooks)) {}
  ResumingJoin(const ResumingJoin&) = delete;
  ResumingJoin& operator=(const ResumingJoin&) = delete;

  bool is(State state) const noexcept { return state_ == state; }
  std::uint64_t id() const noexcept { return id_; }  // of the latest request
  const ResumePoint& point() const noexcept { return point_; }

  // Does nothing unless it is waiting, and the uplink is online. Throws Failure if the request does
  // not fit a frame.
  void start();
  // Ends the present request, if any. Also call it when the uplink goes offline.
  void interrupt();
  // Continues with a new request. An open one is ignored from now on, but ends only once the new
  // one has its answer, so that publishers always know a subscriber.
  void replace();
  void cancel();

 private:
  bool end_replaced();
  void take(const control::AnswerEnvelope& answer);

  Uplink& uplink_;
  const Hooks hooks_;
  State state_ = State::waiting;
  std::uint64_t id_ = 0;
  std::uint64_t replaced_ = 0;  // the request that replace() has left open, or 0
  node::TimerQueue::Entry retry_ = node::TimerQueue::none;
  ResumePoint point_;
};

}  // namespace canopy::client
