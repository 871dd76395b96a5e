// What a log learns about the messages of a batch, beside their contents: their publish ids, and
// the names that they were published to. Chunk in proto/durable.proto has the same fields.
//
// This is a stored format, because logs hold it.
// Bytes that were written once must stay readable.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

namespace canopy::wire {

inline constexpr std::size_t publish_id_bytes_max = 1024;
inline constexpr std::size_t subjects_max = 16;  // The limit is for each log.

// Logs store these, so the function must never change. All zeros stand for no id.
using IdHash = std::array<char, 12>;
IdHash hash_publish_id(std::string_view id) noexcept;

struct LogLabels {
  // An IdHash for each message. Those of the last messages are left out if they have no id.
  std::string ids = {};
  // If not 0, the batch is part of a series: `ids` is the series' hash, and the messages have
  // consecutive numbers from this one.
  std::uint64_t first_number = 0;
  // Empty, or `u16 size | name` for each message.
  std::string names = {};
  // Empty, or an encoded durable::Condition. The batch then has one message.
  std::string condition = {};

  // Sets the id of the message at `index`. Each call must have a higher index than the last.
  void set_id(std::uint32_t index, const IdHash& id);
  void add_name(std::string_view name);
  LogLabels slice(std::uint32_t first, std::uint32_t count) const;
};

using LabelsRef = std::shared_ptr<const LogLabels>;

// Returns zeros for a message beyond the end of `ids`.
IdHash id_at(std::string_view ids, std::uint32_t index) noexcept;

// Whether `names` holds exactly `count` names, none of them empty. The functions below require
// that.
bool has_names(std::string_view names, std::uint32_t count) noexcept;
// Removes the first name.
std::string_view take_name(std::string_view& names) noexcept;
// Removes the first `count` names, and returns them in their encoded form.
std::string_view take_names(std::string_view& names, std::uint32_t count) noexcept;

}  // namespace canopy::wire
