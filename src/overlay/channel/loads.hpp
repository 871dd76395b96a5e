// Collects the messages for a carrier into loads, which are numbered in the order of sending.
//
//     for channels:  u64 number | u32 count | named batch
//     for direct paths:     u64 number | u32 0 | u64 oldest | u32 size | header of a DirectData |
//     its body
//
// No channel will refer to a load before `oldest` again. The second form may also be empty.
// No I/O.
#pragma once

#include <optional>

#include "overlay/wire/direct_messages.hpp"
#include "overlay/wire/named_batch.hpp"

namespace canopy::channel {

// Where a channel's message is in the loads.
struct LoadPlace {
  std::uint64_t load = 0;  // This is 0 if the message is not carried.
  std::uint16_t index = 0;
};

// A load for channels has a batch. One for direct paths has `oldest` and `direct` instead.
struct Load {
  std::uint64_t number = 0;
  wire::Batch batch = {};
  std::uint64_t oldest = 0;
  wire::DirectData direct = {};
};

// Returns nothing if the body is malformed.
std::optional<Load> parse_load(const Buffer& body);

// A mask has a bit for each message of a load from some first one on. Offsets must be added in
// ascending order.
void add_to_mask(std::string& mask, std::size_t offset);
// An empty mask selects consecutive messages. Returns nothing unless there are `count` of them.
std::optional<Buffer> select_messages(const wire::Batch& load, std::uint32_t first,
                                      std::uint32_t count, std::string_view mask);

// At most one load of each form is open at a time. When one is full, both are sealed, so that loads
// leave in the order of their numbers.
class LoadWriter {
 public:
  LoadPlace add(const wire::NamedEntry& entry);
  // Adds a record of a direct path, and returns the number of its load.
  std::uint64_t add_record(std::string_view record, std::string_view body);
  void set_oldest(std::uint64_t load) noexcept { oldest_ = load; }

  bool is_open() const noexcept { return sealed_up_to_ != last_; }
  std::size_t open_bytes() const noexcept { return entries_.size() + bodies_.size(); }
  std::uint64_t sealed_up_to() const noexcept { return sealed_up_to_; }
  bool has_sealed() const noexcept { return !sealed_.empty(); }
  void seal();
  std::vector<Buffer> take_sealed() { return std::exchange(sealed_, {}); }

 private:
  wire::BatchWriter entries_;
  std::string records_;
  std::string bodies_;
  // The latest load of each form. It is open if its number is above `sealed_up_to_`.
  std::uint64_t entries_load_ = 0;
  std::uint64_t records_load_ = 0;
  std::uint64_t last_ = 0;  // The highest number that has been assigned.
  std::uint64_t sealed_up_to_ = 0;
  std::uint64_t oldest_ = 0;
  std::vector<Buffer> sealed_;
};

}  // namespace canopy::channel
