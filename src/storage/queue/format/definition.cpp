#include "storage/queue/format/definition.hpp"

#include <algorithm>
#include <charconv>

#include "base/codec/archive.hpp"

namespace canopy::queue {

namespace {

constexpr std::uint8_t definition_version = 1;

void definition_fields(auto& f, auto& d) {
  f(d.number, d.name.region, d.name.account, d.name.name, d.created, d.modified, d.attributes,
    d.tags);
}

}  // namespace

std::uint64_t Definition::requested_shards() const {
  std::uint64_t count = 1;
  if (const auto found = attributes.find("NumberOfShards"); found != attributes.end())
    std::from_chars(found->second.data(), found->second.data() + found->second.size(), count);
  return std::max<std::uint64_t>(count, 1);
}

std::uint64_t Definition::write_shards() const {
  return fifo() ? std::max<std::uint64_t>(cluster.shards, 1) : requested_shards();
}

std::uint64_t Definition::read_shards() const { return std::max(cluster.shards, write_shards()); }

std::string encode(const Definition& definition) {
  Packer packer;
  packer(definition_version);
  definition_fields(packer, definition);
  const bool has_traits = definition.cluster != ClusterTraits{};
  if (definition.scope_changed != 0 || has_traits) packer(definition.scope_changed);
  if (has_traits) packer(pack(definition.cluster));
  return packer.out.take();
}

std::optional<Definition> decode_definition(std::string_view bytes) {
  Unpacker unpacker(bytes);
  ByteReader& in = unpacker.in;
  if (in.u8() != definition_version) return std::nullopt;
  Definition definition;
  definition_fields(unpacker, definition);
  unpacker.added(definition.scope_changed);
  if (in.ok() && !in.finished()) {
    const auto traits = unpack<ClusterTraits>(Buffer::copy_of(in.text()));
    if (!traits) return std::nullopt;
    definition.cluster = *traits;
  }
  return in.finished() ? std::optional(std::move(definition)) : std::nullopt;
}

}  // namespace canopy::queue
