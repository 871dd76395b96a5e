// Bridges copy the messages of a group into a queue of a gateway, or move those of a queue into a
// group. Plain values; the functions are those of Gateway.
//
// What anybody publishes to the group becomes at most one message of the queue,
// whatever happens in between: the queue remembers, on its disk and together with
// each message, which multicasts came. Of a publisher's boot it knows 1,024 runs of
// numbers, that is, all of them if few are missing in between; what is older is
// not sent (and counted as `late`). It knows the last 8,192 publishers at least.
//
// The body is the payload, or its base64 where Amazon SQS does not allow it as
// text. Message attributes: canopy.group, canopy.publisher (40 hexadecimal
// digits), canopy.incarnation and canopy.sequence (numbers; the three name the
// message for ever), canopy.position if the group is durable, canopy.encoding
// ("base64") if the body is encoded, and as many headers of
// the publisher as fit Amazon's rules. On a FIFO queue, MessageGroups chooses the
// message group, and the deduplication id is
// PUBLISHER-INCARNATION-SEQUENCE.
//
// A bridge into a group deletes a message from its queue once a durable group has stored it, or a
// subscriber's daemon has confirmed it. Attributes become headers, and the message group the key.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include <canopy/bridge_counts.hpp>
#include <canopy/durable.hpp>
#include <canopy/message.hpp>

namespace canopy {

// What a bridge takes as the message group. A standard queue gets only keys.
enum class MessageGroups : std::uint8_t {
  by_publisher,  // the publishing node
  by_key,        // PublishOptions::key, or the publishing node if there is none
};

// What the removal of a bridge does if messages of its group cannot be stored first.
enum class UnstoredMessages : std::uint8_t {
  keep,     // the removal fails
  discard,  // they never reach the queue
};

enum class BridgeDirection : std::uint8_t {
  to_queue,  // from the group into the queue or topic
  to_group,  // from the queue into the group
};
inline const char* to_string(BridgeDirection direction) noexcept {
  return direction == BridgeDirection::to_group ? "to_group" : "to_queue";
}

// A bridge to add or remove. The first four fields identify it. The last three are only for
// BridgeDirection::to_queue.
struct BridgeSpec {
  GroupName group;
  std::string queue;
  BridgeDirection direction = BridgeDirection::to_queue;
  std::string filter = {};  // as in JoinOptions
  MessageGroups groups = MessageGroups::by_publisher;
  // Where a new bridge starts in the log of a durable group. By default, with the next message.
  std::optional<ReplayStart> from = {};
};

struct BridgeInfo {
  GroupName group;  // with its creator
  std::string queue;
  std::string queue_url;
  // It is a member of the group now, or else goes on trying. A bridge into a group is running.
  bool joined = false;
  // Why not, or why messages do not pass, in some 500 bytes; empty: all is well.
  std::string problem;
  BridgeCounts counts;
  std::string filter = {};  // as in JoinOptions
  bool by_key = false;      // see MessageGroups
  // Messages that still wait for the queue, topic or group. With a filter, it is an upper bound.
  std::uint64_t backlog = 0;
  BridgeDirection direction = BridgeDirection::to_queue;
  bool existed = false;  // The addition that returned this has changed nothing.
};

}  // namespace canopy
