// Control requests that several tests send.
#pragma once

#include <chrono>
#include <string>
#include <string_view>

#include "overlay/wire/control_requests.hpp"

namespace canopy::control {

inline Buffer text_body(std::string_view text) {
  return wire::encode_content({}, text, text.size()).value();
}

inline RequestEnvelope publish_request(const wire::GroupName& group, std::string_view text,
                                       wire::AckMode ack = wire::AckMode::root,
                                       const std::string& token = {}) {
  auto out = group_request(&Request::mutable_publish, group, token, text_body(text));
  out.header.mutable_publish()->set_ack(static_cast<std::uint32_t>(ack));
  return out;
}

// Answered by BatchOutcome parts. The root in the last one is the member that has taken it.
inline RequestEnvelope anycast_request(const wire::GroupName& group, std::string_view text) {
  auto out = group_request(&Request::mutable_publish_batch, group, {}, text_body(text));
  Publish& publish = *out.header.mutable_publish_batch();
  publish.set_ack(static_cast<std::uint32_t>(wire::AckMode::root));
  publish.set_count(1);
  publish.set_to_one(true);
  return out;
}

inline RequestEnvelope ask_request(const wire::GroupName& group, std::string_view text,
                                   bool to_all = false, std::chrono::milliseconds within = {}) {
  auto out = group_request(&Request::mutable_ask, group, {}, text_body(text));
  out.header.mutable_ask()->set_to_all(to_all);
  out.header.mutable_ask()->set_within_ms(to_ms(within));
  return out;
}

inline RequestEnvelope reply_request(std::uint64_t join, const MessageId& id,
                                     std::string_view text) {
  Reply reply;
  reply.set_join(join);
  *reply.mutable_request() = id;
  return request(&Request::mutable_reply, reply, text_body(text));
}

inline RequestEnvelope queue_request(const std::string& action, std::string_view json,
                                     const std::string& account = {},
                                     const std::string& region = {}) {
  QueueCall call;
  call.set_action(action);
  call.set_account(account);
  call.set_region(region);
  return request(&Request::mutable_queue_call, call, Buffer::copy_of(json));
}

}  // namespace canopy::control
