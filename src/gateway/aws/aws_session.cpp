#include "gateway/aws/aws_session.hpp"

#include <ctime>
#include <utility>

namespace canopy::gateway {

void AwsSession::on_request() {
  const CorsPolicy& cors = loop_.shared.options.cors;
  if (cors.enabled()) add_header_lines(cors.response_fields(request()));
  auto taken = loop_.front.take(request(), std::time(nullptr), connection()->client().host);
  if (const auto* ready = std::get_if<Answer>(&taken)) return answer(*ready);
  Work& work = std::get<Work>(taken);
  reply_ = std::move(work.reply);
  calling_ = true;
  receives_ = holds_alternative<queue::ReceiveMessage>(work.action);
  // The service usually lets go of a call when it is done.
  if (!call_ || call_.use_count() > 1)
    call_ = std::make_shared<PendingCall>(loop_.mailbag, loop_.shared.service);
  call_->begin(*this, std::move(work.caller), std::move(work.action));
  release_request();
}

void AwsSession::on_refusal(unsigned status, const std::string& reason) {
  loop_.shared.refusals.record(status == 503 ? RefusalCause::overload : RefusalCause::protocol,
                               connection()->client().host, reason);
  if (status == 408) return connection()->hang_up();
  if (const std::string_view origin = refused_origin(); loop_.shared.options.cors.allows(origin))
    add_header("Access-Control-Allow-Origin", origin);
  respond(status, "text/plain", reason + '\n');
}

void AwsSession::on_outcome(queue::Outcome outcome) {
  calling_ = false;
  answer(loop_.front.finish(reply_, outcome));
  if (receives_) received_ = std::move(outcome);
}

void AwsSession::answer(const Answer& answer) {
  if (!answer.request_id.empty()) add_header("x-amzn-RequestId", answer.request_id);
  if (!answer.query_error.empty()) add_header("x-amzn-query-error", answer.query_error);
  if (answer.status == 405) add_header("Allow", "GET, POST");
  respond(answer.status, answer.content_type, answer.body);
}

void AwsSession::on_sent() {
  received_.reset();
  HttpProtocol::on_sent();
}

// A client that closes its side during a receive may be gone, and the messages would be lost.
bool AwsSession::on_end_of_input() {
  if (!calling_ || !receives_) return HttpProtocol::on_end_of_input();
  on_closed();
  return false;
}

bool AwsSession::on_shutdown() {
  if (!finish_request()) return false;
  if (calling_ && receives_) {
    std::exchange(call_, nullptr)->abandon();
    calling_ = false;
    answer(loop_.front.finish(reply_, queue::ReceiveMessageResult{}));
  }
  return true;
}

void AwsSession::on_handshake_failed(const std::string& reason) {
  loop_.shared.refusals.record(RefusalCause::tls_handshake, connection()->client().host,
                               "the TLS handshake failed: " + reason);
}

void AwsSession::on_closed() {
  if (received_) call_->give_back(*std::exchange(received_, std::nullopt));
  if (!std::exchange(calling_, false)) return;
  ++loop_.hung_up;
  std::exchange(call_, nullptr)->abandon();
}

}  // namespace canopy::gateway
