#include "overlay/peer/request_run.hpp"

#include <algorithm>

#include "base/text/daemon_groups.hpp"
#include "overlay/wire/content.hpp"

namespace canopy::node {
namespace {

bool found_nobody(const scribe::RequestOutcome& outcome) {
  return outcome.error == errc::no_member || outcome.error == errc::no_such_group;
}

// The time for all steps together.
Duration time_for_request(const OperationContext& node, const scribe::RequestTerms& terms) {
  if (terms.within != Duration::zero()) return terms.within;
  return node.scribe().config().reply_timeout + node.peer.pastry().round_trips().for_operation();
}

}  // namespace

RequestRun::RequestRun(const OperationContext& node, Request request, Done done)
    : node_(node),
      request_(std::move(request)),
      done_(std::move(done)),
      deadline_(node_.host.now() + time_for_request(node, request_.terms)) {}

void RequestRun::start() {
  send(request_.group, request_.body, request_.terms, &RequestRun::after_responders);
}

void RequestRun::send(const wire::GroupName& group, Buffer body, scribe::RequestTerms terms,
                      Step next) {
  // A later step gets the time that is left. That must not be zero, which stands for the default.
  if (next != &RequestRun::after_responders)
    terms.within = std::max<Duration>(deadline_ - node_.host.now(), std::chrono::milliseconds(1));
  *request_.id = node_.scribe().request(group, std::move(body), terms,
                                        std::bind_front(next, shared_from_this()));
}

bool RequestRun::may_continue() const {
  return !request_.operation->claimed() && !node_.is_stopping() && node_.host.now() < deadline_;
}

void RequestRun::after_responders(const scribe::RequestOutcome& outcome) {
  if (request_.terms.to_all || !found_nobody(outcome) || !may_continue()) return finish(outcome);
  first_ = outcome;
  after_repeating(outcome);
}

// A request passes over the whole peer of a responder that declines it. If that responder has only
// stopped, a new request can reach the peer's other responders.
void RequestRun::after_repeating(const scribe::RequestOutcome& outcome) {
  if (!found_nobody(outcome) || !may_continue()) return finish(outcome);
  if (!outcome.responder_left) return ask_fallback();
  send(request_.group, request_.body, request_.terms, &RequestRun::after_repeating);
}

// All names share one fallback group, so a header carries the name. That header has no creator, so
// only the groups of the cluster's own creator have a fallback.
void RequestRun::ask_fallback() {
  const std::size_t payload_max = node_.options.payload_bytes_max;
  wire::Content content = wire::decode_content(request_.body, payload_max).value();
  const auto is_reply_subject = [](const auto& header) {
    return header.first == fallback_reply_header;
  };
  if (std::ranges::any_of(content.headers, is_reply_subject)) return finish(first_);
  content.headers.emplace_back(fallback_name_header, request_.group.name);
  auto addressed = wire::encode_content(content.headers, content.payload.view(), payload_max);
  if (!addressed || request_.group.creator != node_.options.cluster)
    return wait_if_group_has_members();
  scribe::RequestTerms terms = request_.terms;
  terms.key = nullptr;
  send({std::string(fallback_group), std::string(daemon_creator)}, std::move(*addressed), terms,
       &RequestRun::after_fallback);
}

void RequestRun::after_fallback(const scribe::RequestOutcome& outcome) {
  if (found_nobody(outcome)) {
    wait_if_group_has_members();
  } else {
    finish(outcome);
  }
}

void RequestRun::wait_if_group_has_members() {
  if (first_.declined != 0 || request_.terms.patience == scribe::Patience::none || !may_continue())
    return finish(first_);
  const auto counted = [this, self = shared_from_this()](boost::system::error_code error,
                                                         const scribe::MemberCount& count) {
    if (error || count.members == 0 || !may_continue()) return finish(first_);
    scribe::RequestTerms terms = request_.terms;
    terms.patience = scribe::Patience::until_deadline;
    send(request_.group, request_.body, terms, &RequestRun::after_waiting);
  };
  node_.scribe().members(request_.group, counted, request_.terms.key);
}

// If no responder has joined while the request waited, the caller gets a timeout.
void RequestRun::after_waiting(const scribe::RequestOutcome& outcome) {
  if (!found_nobody(outcome) || outcome.declined != 0) return finish(outcome);
  scribe::RequestOutcome expired = outcome;
  expired.error = errc::timed_out;
  finish(expired);
}

}  // namespace canopy::node
