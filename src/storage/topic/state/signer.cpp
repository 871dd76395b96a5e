#include "storage/topic/state/signer.hpp"

#include "storage/topic/api/call.hpp"

namespace canopy::topic {

void Signer::fetch(Task done) {
  waiting_.push_back(std::move(done));
  if (waiting_.size() > 1) return;
  const queue::ExtensionCall call = encode_request({{}, "GetSigningKey", "global", {}, {}});
  host_.call_gateway(queue::Caller::local_root(call.queue.account), call,
                     lifetime_.guard([this](const queue::Outcome& outcome) { accept(outcome); }));
}

void Signer::accept(const queue::Outcome& outcome) {
  constexpr Millis retry_pause = 250;
  try {
    key_.emplace(Parameters(decode_response("GetSigningKey", outcome)).text("Key"));
  } catch (const std::runtime_error& error) {
    host_.warn(std::string("deliveries are waiting for the signing key: ") + error.what());
  }
  for (Task& task : std::exchange(waiting_, {}))
    host_.after(key_ ? 0 : retry_pause, std::move(task));
}

}  // namespace canopy::topic
