// Keeps the latest message of each name that has arrived through a pattern's tree or a route. No
// root remembers such a message, so JoinOptions::last asks a peer that has the subscription.
//
// Memory is bounded by two generations. When the newer one is full, the older one is dropped. Not
// thread-safe.
#pragma once

#include <optional>

#include "overlay/interest/index.hpp"
#include "overlay/wire/named_batch.hpp"

namespace canopy::delivery {

class LastNames {
 public:
  explicit LastNames(std::size_t bytes_max) : generation_bytes_max_(bytes_max / 2) {}

  void record(std::uint64_t name_hash, const wire::MessageId& id, std::string_view content,
              MonoTime now = {});
  void forget(std::uint64_t name_hash) {
    newer_.slots.erase(name_hash);
    older_.slots.erase(name_hash);
  }
  // Returns the message's id and content for decode(), or an empty view if there is none.
  std::string_view find(std::uint64_t name_hash) const;
  // find() must have a message for this name.
  MonoTime arrived_at(std::uint64_t name_hash) const;
  static std::optional<wire::Multicast> decode(const Buffer& record);

 private:
  struct Slot {
    std::size_t offset = 0;
    std::uint32_t size = 0;
    std::uint32_t capacity = 0;
    MonoTime arrived_at = {};
  };
  struct Generation {
    boost::unordered_flat_map<std::uint64_t, Slot> slots;
    std::vector<char> bytes;
  };

  const std::size_t generation_bytes_max_;
  Generation newer_;
  Generation older_;
  std::pair<Id, Id::Bytes> publisher_ = {};  // This caches the encoding of the latest publisher.
};

}  // namespace canopy::delivery
