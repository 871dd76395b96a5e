// The latest message of each name that has arrived through a pattern's tree or a route. No root
// remembers it, so JoinOptions::last asks a peer that has the subscription.
//
// There are two generations. When the newer one is full, the older one is dropped.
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
  // The message's id and content, for decode().
  std::string_view find(std::uint64_t name_hash) const;
  // Of a name that it has.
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
  std::pair<Id, Id::Bytes> publisher_ = {};  // the latest
};

}  // namespace canopy::delivery
