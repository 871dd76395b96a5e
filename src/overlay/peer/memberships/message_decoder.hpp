// Turns what arrives for subscriptions into the messages that users see, and counts the malformed
// ones. No I/O. Not thread-safe.
#pragma once

#include <canopy/options.hpp>

#include "overlay/peer/subscriptions/follower.hpp"
#include "overlay/peer/subscriptions/message_run.hpp"
#include "overlay/wire/named_batch.hpp"

namespace canopy::node {

class MessageDecoder {
 public:
  explicit MessageDecoder(const NodeOptions& limits) : limits_(limits) {}

  // These two return false if a message is malformed. A batch becomes a run (message_run.hpp).
  bool to_message(const wire::GroupName& group, const wire::MessageId& id, const Buffer& body,
                  Message& message);
  bool to_message(const wire::GroupName& group, const wire::Multicast& multicast, Message& message);
  // The name must outlive the result.
  Follower::Translate translation(const wire::GroupName& group) {
    return [this, &group](const wire::Multicast& multicast, Message& message) {
      return to_message(group, multicast, message);
    };
  }

  Run to_run(const std::string& creator, const wire::MessageId& publisher,
             const wire::Batch& named);
  // The batch must have several messages. Its count is 0 if any is malformed.
  Run to_run(const std::string& creator, const wire::UniformBatch& uniform) const;

  bool is_valid(const Buffer& batch, std::uint32_t count) const;
  std::uint64_t malformed() const noexcept { return malformed_; }

 private:
  const NodeOptions& limits_;
  std::uint64_t malformed_ = 0;
};

}  // namespace canopy::node
