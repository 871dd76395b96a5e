// A request and the duty to answer it exactly once. If it is destroyed first, because its topic
// was discarded, the caller gets the storage error or ServiceUnavailable.
#pragma once

#include <memory>

#include "storage/topic/api/call.hpp"
#include "storage/topic/state/journal.hpp"

namespace canopy::topic {

class Exchange : public std::enable_shared_from_this<Exchange> {
 public:
  explicit Exchange(OnOutcome done) : done_(std::move(done)) {}
  ~Exchange();
  Exchange(const Exchange&) = delete;
  Exchange& operator=(const Exchange&) = delete;

  // From now on, a response waits until the journal has confirmed the state that it reflects.
  void attach(Journal& journal);

  // Runs `step`, and responds with the error that it throws, if any.
  void attempt(const Task& step);
  void respond(const json::object& response);
  // Answers without waiting.
  void finish(queue::Outcome outcome);

  Request request;

 private:
  OnOutcome done_;
  Journal* journal_ = nullptr;
  std::shared_ptr<const queue::Error> failure_;
};

}  // namespace canopy::topic
