#include "overlay/scribe/recovery/records.hpp"

#include "base/codec/archive.hpp"
#include "overlay/wire/batch.hpp"

namespace canopy::scribe::recovery {
namespace {

bool is_well_formed(const Page& page, std::size_t body_max) {
  std::uint64_t reached = page.after;
  for (const KeptBatch& batch : page.batches) {
    if (batch.index <= std::exchange(reached, batch.index) || batch.body.size() > body_max ||
        batch.count > std::min(batch.index, batch.last_id) ||
        !wire::is_batch(batch.body.view(), batch.count))
      return false;
  }
  return std::max(reached, page.dropped) <= page.end;
}

}  // namespace

Buffer encode(const Record& record) { return Buffer::copy_of(queue::pack(record)); }

std::optional<Record> decode(const Buffer& bytes, std::size_t body_max) {
  std::optional<Record> record = queue::unpack<Record>(bytes);
  const Page* page = record ? std::get_if<Page>(&*record) : nullptr;
  if (page != nullptr && !is_well_formed(*page, body_max)) record.reset();
  return record;
}

}  // namespace canopy::scribe::recovery
