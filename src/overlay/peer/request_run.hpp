// One request of the public API. A request to one member takes up to three steps:
//
// 1. It goes to the group's responders.
// 2. If there are none, or all decline, it goes to the fallback responders (daemon_groups.hpp).
// 3. If there are none either, but the group has other members, it waits for a responder to join.
//
// It runs on the overlay's thread, and keeps itself alive until it has called `done`.
#pragma once

#include <canopy/request.hpp>

#include "overlay/peer/common/operation_context.hpp"

namespace canopy::node {

class RequestRun : public std::enable_shared_from_this<RequestRun> {
 public:
  struct Request {
    wire::GroupName group;
    Buffer body;
    scribe::RequestTerms terms;
    // Each step is a Scribe request of its own. The current one's id is stored here, so that the
    // caller can cancel it.
    std::shared_ptr<wire::MessageId> id;
    std::shared_ptr<Promise<RequestResult>> operation;
  };
  using Done = std::function<void(Promise<RequestResult>&, const scribe::RequestOutcome&)>;

  RequestRun(const OperationContext& node, Request request, Done done);

  void start();

 private:
  using Step = void (RequestRun::*)(const scribe::RequestOutcome&);

  void send(const wire::GroupName& group, Buffer body, scribe::RequestTerms terms, Step next);
  void after_responders(const scribe::RequestOutcome& outcome);
  void after_repeating(const scribe::RequestOutcome& outcome);
  void ask_fallback();
  void after_fallback(const scribe::RequestOutcome& outcome);
  void after_waiting(const scribe::RequestOutcome& outcome);
  void wait_if_group_has_members();
  bool may_continue() const;
  void finish(const scribe::RequestOutcome& outcome) { done_(*request_.operation, outcome); }

  const OperationContext& node_;
  const Request request_;
  const Done done_;
  const MonoTime deadline_;       // All steps share it.
  scribe::RequestOutcome first_;  // The outcome of step 1 stands if a later step does not apply.
};

}  // namespace canopy::node
