#include "overlay/delivery/stamp.hpp"

#include "base/codec/big_endian.hpp"
#include "overlay/scribe/common/access.hpp"
#include "overlay/scribe/common/planted_bug.hpp"

namespace canopy::delivery {
namespace {

constexpr std::size_t generation_offset = 1;
constexpr std::size_t list_mark_offset = 5;
constexpr std::size_t unpaced_offset = 9;
constexpr std::size_t count_offset = 10;
constexpr std::size_t members_offset = 11;
constexpr std::size_t member_size = Id::byte_count;
constexpr std::uint8_t count_of_everybody = 255;
static_assert(wire::grants_max < count_of_everybody);

template <std::size_t size>
std::string as_member(const std::array<std::uint8_t, size>& bytes) {
  static_assert(size >= member_size);
  return {bytes.begin(), bytes.begin() + member_size};
}

}  // namespace

Recipient::Recipient(const interest::Filter& filter, const Id& own_id)
    : creator(filter.name.creator),
      creator_hash(interest::hash_text(creator)),
      token(filter.token_key.substr(0, member_size)),
      peer(filter.token_only ? std::string() : as_member(own_id.to_bytes())) {}

std::string Stamp::encode(const wire::GroupState& group) {
  std::string stamp(members_offset, '\0');
  wire::store_big_endian(&stamp[generation_offset], group.generation);
  wire::store_big_endian(&stamp[list_mark_offset],
                         scribe::short_mark(scribe::mark_of(group.access)));
  stamp[unpaced_offset] = static_cast<char>(group.ignore_subscribers);
  const wire::Grant& join = scribe::grant_of(group.access, wire::Right::join);
  stamp[count_offset] =
      static_cast<char>(join.everybody ? count_of_everybody : join.peers.size() + join.keys.size());
  if (join.everybody) return stamp;
  for (const Id& peer : join.peers) stamp += as_member(peer.to_bytes());
  for (const PublicKey& key : join.keys) stamp += as_member(key);
  return stamp;
}

std::optional<Stamp> Stamp::parse(std::string_view bytes) noexcept {
  if (bytes.size() < members_offset) return std::nullopt;
  Stamp stamp{wire::load_big_endian<std::uint32_t>(&bytes[generation_offset]),
              wire::load_big_endian<std::uint32_t>(&bytes[list_mark_offset]), std::nullopt,
              bytes.substr(members_offset), bytes[unpaced_offset] != 0};
  const auto count = static_cast<std::uint8_t>(bytes[count_offset]);
  if (count == count_of_everybody) return stamp;
  if (stamp.content.size() < count * member_size) return std::nullopt;
  stamp.members = stamp.content.substr(0, count * member_size);
  stamp.content.remove_prefix(count * member_size);
  return stamp;
}

bool Stamp::admits(const Recipient& recipient) const noexcept {
  if (!members || scribe::planted_bug == scribe::PlantedBug::stamp_ignored) return true;
  for (std::string_view rest = *members; !rest.empty(); rest.remove_prefix(member_size)) {
    const std::string_view member = rest.substr(0, member_size);
    if (member == recipient.token || member == recipient.peer) return true;
  }
  return false;
}

bool Stamp::is_outdated(const interest::NameRecord* record) const noexcept {
  if (!record) return members.has_value();
  if (record->deleted_generation != 0 && generation <= record->deleted_generation) return true;
  return record->restricted != 0 && record->list_mark != list_mark;
}

std::optional<wire::UniformBatch> unstamp_run(const wire::MessageId& publisher,
                                              const wire::Batch& named,
                                              const Recipient& recipient) {
  const std::string_view first = wire::BatchReader(named.body.view(), named.count).next();
  if (named.count == 1 || !wire::NamedEntry::is_valid(first)) return std::nullopt;
  const wire::NamedEntry entry = wire::NamedEntry::parse(first);
  const auto stamp = Stamp::is_on(entry.content) ? Stamp::parse(entry.content) : std::nullopt;
  if (!stamp || stamp->is_unpaced || entry.name.empty() || !stamp->admits(recipient))
    return std::nullopt;
  const std::size_t content_offset = first.size() - stamp->content.size();
  const std::string_view name_and_stamp =
      first.substr(0, content_offset).substr(sizeof(entry.number));
  wire::BatchWriter plain;
  plain.reserve(named.body.size(), 0);
  for (wire::BatchReader reader(named.body.view(), named.count); !reader.done();) {
    const std::string_view bytes = reader.next();
    if (bytes.size() <= content_offset ||
        wire::load_big_endian<std::uint64_t>(bytes.data()) != entry.number + plain.count() ||
        !bytes.substr(sizeof(entry.number)).starts_with(name_and_stamp))
      return std::nullopt;
    plain.append_encoded(bytes.substr(content_offset));
  }
  return wire::UniformBatch{
      {publisher.publisher, publisher.incarnation, entry.number}, entry.name, plain.finish()};
}

}  // namespace canopy::delivery
