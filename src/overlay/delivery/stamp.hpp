// A publisher puts a *stamp* before the content of a created group's message when it sends a copy
// to a pattern. A pattern's tree mixes subscribers with different rights, and their peers do not
// know the group's access list, so the stamp says who may get the message:
//
//     u8 0 | u32 generation | u32 list mark | u8 unpaced | u8 count | count * 20 bytes of an id or
//     key
//
// A count of 255 stands for everybody, and no content begins with 0 (wire/content.hpp). A stamp
// without a content says that the publisher has withheld messages, because it knew of no subscriber
// with a right to them. Pure functions.
#pragma once

#include <optional>

#include "overlay/interest/index.hpp"
#include "overlay/wire/named_batch.hpp"

namespace canopy::delivery {

// The subscriptions that share one pattern or route, and the rights that they have.
struct Recipient {
  Recipient(const interest::Filter& filter, const Id& own_id);

  std::string creator;
  std::uint64_t creator_hash;
  // These have the form in which a stamp lists them. Each is empty if it gives no rights.
  std::string token;
  std::string peer;
};

struct Stamp {
  static std::string encode(const wire::GroupState& group);
  static bool is_on(std::string_view content) noexcept { return content.starts_with('\0'); }
  // The bytes must begin with a stamp. Returns nothing if that is cut short.
  static std::optional<Stamp> parse(std::string_view bytes) noexcept;

  bool admits(const Recipient& recipient) const noexcept;
  // Whether the group has been deleted since, or has another access list that restricts it.
  // `record` is the record of its name, or null.
  bool is_outdated(const interest::NameRecord* record) const noexcept;

  std::uint32_t generation = 0;
  std::uint32_t list_mark = 0;
  std::optional<std::string_view> members;  // It is not set if everybody may join.
  std::string_view content;
  bool is_unpaced = false;  // The group was created so that publishers wait for no subscriber.
};

// The usual batch of a busy created group has one name, one stamp and consecutive ids. This takes
// the stamps off such a batch in one pass, if the recipient may have it and the group is paced. The
// result's name refers to `named`.
std::optional<wire::UniformBatch> unstamp_run(const wire::MessageId& publisher,
                                              const wire::Batch& named, const Recipient& recipient);

}  // namespace canopy::delivery
