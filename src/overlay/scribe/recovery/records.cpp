#include "overlay/scribe/recovery/records.hpp"

#include "base/codec/archive.hpp"
#include "base/mix.hpp"
#include "overlay/wire/batch.hpp"
#include "overlay/wire/cursor.hpp"

namespace canopy::scribe::recovery {
namespace {

bool is_well_formed(const Page& page, std::size_t body_max) {
  std::uint64_t reached = page.after;
  for (const KeptBatch& batch : page.batches) {
    if (batch.index <= reached || batch.body.size() > body_max ||
        batch.count > std::min(batch.index, batch.last_id) ||
        !wire::is_batch(batch.body.view(), batch.count))
      return false;
    reached = batch.index;
  }
  return std::max(reached, page.dropped) <= page.end;
}

}  // namespace

std::uint64_t hash_of(const StreamId& stream) noexcept {
  const std::uint64_t hash =
      mix64(stream.publisher.high64() ^ mix64(stream.incarnation ^ mix64(stream.sequence)));
  return std::max(hash, wire::CursorMark::first_stream);
}

wire::Multicast multicast_from(const StreamId& stream, const KeptBatch& batch) {
  wire::Multicast message{.id = {stream.publisher, stream.incarnation, batch.last_id},
                          .body = batch.body,
                          .count = batch.count,
                          .in_filters = (batch.flags & KeptBatch::in_filters) != 0,
                          .in_routes = (batch.flags & KeptBatch::in_routes) != 0,
                          .chain = {stream.sequence, batch.index}};
  message.epoch = batch.position.epoch;
  message.sequence = batch.position.sequence;
  return message;
}

Buffer unpinned(const Buffer& body) {
  constexpr std::size_t shared_body_min = std::size_t{16} << 10;
  return body.size() < shared_body_min ? Buffer::copy_of(body.view()) : body;
}

Buffer encode(const Record& record) { return Buffer::copy_of(queue::pack(record)); }

std::optional<Record> decode(const Buffer& bytes, std::size_t body_max) {
  std::optional<Record> record = queue::unpack<Record>(bytes);
  const Page* page = record ? std::get_if<Page>(&*record) : nullptr;
  if (page != nullptr && !is_well_formed(*page, body_max)) record.reset();
  return record;
}

}  // namespace canopy::scribe::recovery
