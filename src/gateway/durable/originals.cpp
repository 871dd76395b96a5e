#include "gateway/durable/originals.hpp"

#include <algorithm>

#include <boost/container_hash/hash.hpp>

#include "overlay/durable/calls.hpp"
#include "overlay/wire/batch.hpp"

namespace canopy::durable {

std::vector<std::size_t> digests_of(const Chunk& chunk) {
  const std::hash<std::string_view> hash;
  std::vector<std::size_t> digests;
  std::string_view names = chunk.names();
  wire::Headers headers;
  for (wire::BatchReader reader(chunk.batch(), chunk.count()); !reader.done();) {
    std::size_t& digest = digests.emplace_back(hash(reader.next_payload(headers)));
    if (!names.empty()) boost::hash_combine(digest, hash(wire::take_name(names)));
  }
  return digests;
}

void Originals::expect_repeats(const Chunk& chunk, const PublishIds& ids, std::uint64_t first) {
  for (std::uint32_t index = 0; !chunk.ids().empty() && index < chunk.count();) {
    const auto [count, position] = ids.find(chunk, index);
    for (std::uint64_t each = std::max(position, first); position != 0 && each < position + count;)
      unread_.insert(each++);
    index += count;
  }
}

std::optional<queue::ReadRecords> Originals::next_read() const {
  if (unread_.empty()) return std::nullopt;
  return read_table(chunk_key(*unread_.begin()), unread_.size());
}

void Originals::take(const std::vector<queue::Record>& chunks) {
  const std::uint64_t asked = *unread_.begin();
  for (const queue::Record& chunk : chunks) note(chunk.value);
  unread_.erase(asked);  // even if its chunk is missing, so that the reading ends
}

void Originals::note(const std::string& stored_chunk) {
  Chunk chunk;
  if (!parse(stored_chunk, chunk) || !is_valid(chunk)) return;
  std::uint64_t position = chunk.position();
  for (const std::size_t digest : digests_of(chunk)) {
    if (unread_.erase(position) != 0) digests_[position] = digest;
    ++position;
  }
}

bool Originals::differs(std::uint64_t position, std::size_t digest,
                        const std::vector<queue::RecordChange>& changes) {
  if (!digests_.contains(position)) {
    const auto added = std::ranges::find_if(changes, [key = chunk_key(position)](const auto& each) {
      return each.value && each.key.front() == key.front() && each.key >= key;
    });
    if (added == changes.end()) return false;
    unread_ = {position};
    note(*added->value);
  }
  return digests_.try_emplace(position, digest).first->second != digest;
}

}  // namespace canopy::durable
