#include "overlay/peer/memberships/message_decoder.hpp"

#include "overlay/peer/common/shared_content.hpp"
#include "overlay/peer/common/values.hpp"
#include "overlay/wire/batch.hpp"
#include "overlay/wire/content.hpp"
#include "overlay/wire/split.hpp"

namespace canopy::node {

bool MessageDecoder::is_valid(const Buffer& batch, std::uint32_t count) const {
  return wire::has_valid_contents(batch.view(), count, limits_.payload_bytes_max);
}

bool MessageDecoder::to_message(const wire::GroupName& group, const wire::Multicast& multicast,
                                Message& message) {
  if (multicast.count == 1) {
    if (!to_message(group, multicast.id, multicast.body, message)) return false;
  } else {
    if (!is_valid(multicast.body, multicast.count)) return false;
    message.group = to_group_name(group);
    message.id = to_message_id(wire::first_id(multicast));
    message.payload = to_payload(multicast.body);
  }
  const wire::Position last =
      multicast.stored ? multicast.stored : wire::Position{multicast.epoch, multicast.sequence};
  message.epoch = last.epoch;
  if (last) message.position = last.sequence - (multicast.count - 1);
  return true;
}

bool MessageDecoder::to_message(const wire::GroupName& group, const wire::MessageId& id,
                                const Buffer& body, Message& message) {
  auto content = wire::decode_content(body, limits_.payload_bytes_max);
  if (!content) {
    ++malformed_;
    return false;
  }
  message.group = to_group_name(group);
  message.id = to_message_id(id);
  message.headers = std::move(content->headers);
  message.payload = payload_of(*content, body);
  return true;
}

Run MessageDecoder::to_run(const std::string& creator, const wire::MessageId& publisher,
                           const wire::Batch& named) {
  Message common;
  common.group.creator = creator;
  common.id = to_message_id(publisher);
  Run run = run_of_named(std::move(common), named, limits_.payload_bytes_max);
  malformed_ += named.count - run.count;
  return run;
}

Run MessageDecoder::to_run(const std::string& creator, const wire::UniformBatch& uniform) const {
  if (!is_valid(uniform.batch.body, uniform.batch.count)) return {};
  Run run{{}, uniform.batch.count};
  run.message.group = {std::string(uniform.name), creator};
  run.message.id = to_message_id(uniform.first);
  run.message.payload = to_payload(uniform.batch.body);
  return run;
}

}  // namespace canopy::node
