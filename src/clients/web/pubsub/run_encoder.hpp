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

struct EncodedRun {
  // The result of append_message_fields() for each message. In the binary form, a line feed and
  // the raw payload follow it.
  std::vector<Payload> messages;
  // The run's WebSocket frames by subscription name, while some connection still has to send them.
  mutable std::map<std::string, std::weak_ptr<const std::string>> frames;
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
