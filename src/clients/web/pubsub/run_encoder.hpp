// Encodes each run of messages (overlay/peer/subscriptions/message_run.hpp) once for all
// subscribers. The cache holds about 16 MiB at most. Not thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <tuple>
#include <vector>

#include <canopy/message.hpp>

#include "base/fifo.hpp"

namespace canopy::clients::web {

// A run as WebSocket frames.
struct RunFrames {
  std::string bytes;
  std::vector<std::size_t> cursor_offsets;  // one for each frame
};
// The subscription's name, its position after the run, and the size of its cursor.
using FrameForm = std::tuple<std::string, std::string, std::size_t>;

struct EncodedRun {
  // The result of append_message_fields() for each message. In the binary form, a line feed and
  // the raw payload follow it.
  std::vector<Payload> messages;
  // These last while some connection still has to send them.
  mutable std::map<FrameForm, std::weak_ptr<const RunFrames>> frames;
};

class RunEncoder {
 public:
  explicit RunEncoder(std::string cluster) : cluster_(std::move(cluster)) {}

  std::shared_ptr<const EncodedRun> encode(const Message& run, std::uint32_t count, bool binary);
  void clear();

 private:
  using RunKey = std::tuple<MessageId, std::uint32_t, bool, std::uint64_t, std::uint64_t,
                            std::uint64_t, GroupName>;
  using Cache = std::map<RunKey, std::shared_ptr<const EncodedRun>>;

  std::shared_ptr<const EncodedRun> encode_now(Message run, std::uint32_t count, bool binary) const;

  const std::string cluster_;
  Cache cache_;
  Fifo<Cache::iterator> by_age_;
  std::size_t bytes_ = 0;
};

}  // namespace canopy::clients::web
