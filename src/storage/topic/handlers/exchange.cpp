#include "storage/topic/handlers/exchange.hpp"

namespace canopy::topic {

Exchange::~Exchange() {
  if (!done_) return;
  // The storage error is passed on unchanged, because it can redirect to another partition.
  if (failure_ && !failure_->message.empty() && !queue::info(failure_->code).sender_fault)
    finish(*failure_);
  else
    finish(queue::Error{queue::ErrorCode::service_unavailable,
                        "The topic is temporarily unavailable. Try again."});
}

void Exchange::attach(Journal& journal) {
  journal_ = &journal;
  failure_ = journal.failure();
}

void Exchange::attempt(const Task& step) {
  try {
    step();
  } catch (const Rejection& rejection) {
    respond(error_response(rejection));
  } catch (const std::runtime_error& error) {
    respond(error_response({"InternalError", error.what(), 500}));
  }
}

void Exchange::respond(const json::object& response) {
  if (journal_ == nullptr) return finish(encode_response(response));
  journal_->confirm(
      [self = shared_from_this(), outcome = encode_response(response)] { self->finish(outcome); });
}

void Exchange::finish(queue::Outcome outcome) { std::exchange(done_, nullptr)(std::move(outcome)); }

}  // namespace canopy::topic
