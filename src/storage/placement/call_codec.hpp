// The messages by which gateways forward calls: a kind, the call's number, and packed content
// (base/codec/archive.hpp). Pure functions.
#pragma once

#include "base/time.hpp"
#include "storage/queue/format/partition_ops.hpp"

namespace canopy::placement {

struct ForwardedCall {
  queue::PartitionId partition;
  queue::Caller caller;
  queue::Action action;
  std::optional<Duration> basis_age = {};  // see routing::Request::basis
};
struct GiveBack {
  queue::PartitionId partition;
  queue::QueueName queue;
  std::vector<std::string> handles;
};
struct Cancel {
  // An answer that was already sent will not be used.
  bool withdraws = false;
};
struct UnknownCall {};  // one that cannot be read

struct Forwarded {
  std::uint64_t id = 0;
  std::variant<std::monostate, ForwardedCall, queue::Outcome, Cancel, GiveBack, UnknownCall>
      content;
};

std::string encode_call(std::uint64_t id, const queue::PartitionId& partition,
                        const queue::Caller& caller, const queue::Action& action,
                        std::optional<Duration> basis_age = {});
std::string encode_answer(std::uint64_t id, const queue::Outcome& outcome);
std::string encode_cancel(std::uint64_t id, bool withdraws = false);
std::string encode_give_back(const GiveBack& back);

// The content is empty if the message is malformed. An answer that cannot be read becomes an error.
Forwarded decode_forwarded(const Buffer& message);

}  // namespace canopy::placement
