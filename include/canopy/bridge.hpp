// Bridges: queues of a gateway that subscribe to groups. Plain values; the
// functions are those of Gateway.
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
// message for ever), canopy.encoding ("base64") if it is, and as many headers of
// the publisher as fit Amazon's rules. On a FIFO queue, MessageGroups chooses the
// message group, and the deduplication id is
// PUBLISHER-INCARNATION-SEQUENCE.
#pragma once

#include <cstdint>
#include <string>

#include <canopy/bridge_counts.hpp>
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

struct BridgeInfo {
  GroupName group;  // with its creator
  std::string queue;
  std::string queue_url;
  bool joined = false;  // a member of the group now; it goes on trying
  // Why not, or why the queue takes nothing, in some 500 bytes; empty: all is well.
  std::string problem;
  BridgeCounts counts;
  std::string filter = {};  // as in JoinOptions
  bool by_key = false;      // see MessageGroups
  // Messages that still wait for the queue or topic. With a filter, it is an upper bound.
  std::uint64_t backlog = 0;
};

}  // namespace canopy
