#include "storage/store/rocks_batch.hpp"

#include <algorithm>
#include <memory>
#include <set>

#include "base/assert.hpp"
#include "storage/store/rocks_format.hpp"

namespace canopy::store {
namespace {

// A range is short if listing it reads no more than this.
constexpr std::size_t short_range_keys_max = 64;
constexpr std::size_t short_range_bytes_max = std::size_t{256} << 10;
constexpr std::uint64_t anchor_skipped_keys_max = 100'000;
constexpr std::size_t write_overhead_bytes = 32;

using PutKeys = std::set<std::string_view>;

// Lists the keys of a range, including those that the batch has put so far. Returns nothing if
// the range is long or cannot be read.
std::optional<std::vector<std::string>> list_short_range(rocksdb::DB& db, const PutKeys& put,
                                                         std::string_view first,
                                                         std::string_view last) {
  std::vector<std::string> keys(put.lower_bound(first), put.lower_bound(last));
  const rocksdb::Slice bound(last);
  rocksdb::ReadOptions options;
  options.iterate_upper_bound = &bound;
  options.max_skippable_internal_keys = 2 * short_range_keys_max;
  const std::unique_ptr<rocksdb::Iterator> entry(db.NewIterator(options));
  std::size_t bytes = 0;
  for (entry->Seek(first); entry->Valid(); entry->Next()) {
    bytes += entry->value().size();
    if (keys.size() >= short_range_keys_max || bytes > short_range_bytes_max) return std::nullopt;
    keys.push_back(entry->key().ToString());
  }
  if (!entry->status().ok()) return std::nullopt;
  return keys;
}

// Compactions start new files only at keys. A range tombstone that does not begin at one joins the
// file of the key before it, which then spans the families in between. Moving that file down
// rewrites them all, which an almost full disk cannot hold.
//
// Returns the first stored key of a whole family's range, if the tombstone can begin there: no
// earlier write of the batch may have put a smaller key or erased this one.
std::optional<std::string> find_anchor(rocksdb::DB& db, const Batch& batch,
                                       const Batch::Write& range, std::string_view first) {
  if (range.key.size() > key_family_bytes) return std::nullopt;
  const rocksdb::Slice bound(range.value);
  rocksdb::ReadOptions options;
  options.iterate_upper_bound = &bound;
  options.max_skippable_internal_keys = anchor_skipped_keys_max;
  const std::unique_ptr<rocksdb::Iterator> entry(db.NewIterator(options));
  entry->Seek(first);
  if (!entry->Valid()) return std::nullopt;
  std::string anchor = entry->key().ToString();
  for (const Batch::Write& write : batch.writes()) {
    if (&write == &range) break;
    const bool is_range = write.kind == Batch::Kind::erase_range;
    if (write.key <= anchor && (is_range ? write.value > anchor : write.key >= first))
      return std::nullopt;
  }
  return anchor;
}

void add_range_erasure(const Batch& batch, const Batch::Write& range, rocksdb::DB& db,
                       const PutKeys& put, RocksBatch& out) {
  const std::string_view first = std::max<std::string_view>(range.key, first_user_key);
  if (first >= range.value) return;
  const auto keys = list_short_range(db, put, first, range.value);
  // A key outside a retired range may get a SingleDelete later, which must not follow a Delete.
  if (keys && (keys->empty() || range.retired)) {
    for (const std::string& key : *keys) out.writes.Delete(key);
  } else {
    const std::optional<std::string> anchor = find_anchor(db, batch, range, first);
    out.writes.DeleteRange(anchor ? *anchor : first, range.value);
    // This only supplies the key. RocksDB allows SingleDelete only on keys that were put once, and
    // no Delete on keys that may get a SingleDelete.
    if (anchor && range.put_once) {
      out.writes.SingleDelete(*anchor);
    } else if (anchor) {
      out.writes.Delete(*anchor);
    }
    ++out.range_tombstones;
  }
}

}  // namespace

RocksBatch translate_batch(const Batch& batch, rocksdb::DB& db) {
  std::size_t bytes = write_overhead_bytes;
  bool has_ranges = false;
  for (const Batch::Write& write : batch.writes()) {
    bytes += write.key.size() + write.value.size() + write_overhead_bytes;
    has_ranges = has_ranges || write.kind == Batch::Kind::erase_range;
  }
  RocksBatch out{rocksdb::WriteBatch(bytes)};
  PutKeys put;
  for (const Batch::Write& write : batch.writes()) {
    CANOPY_ASSERT(write.key >= first_user_key || write.kind == Batch::Kind::erase_range);
    switch (write.kind) {
      case Batch::Kind::put:
        out.writes.Put(write.key, write.value);
        if (has_ranges) put.insert(write.key);
        break;
      case Batch::Kind::erase: out.writes.Delete(write.key); break;
      case Batch::Kind::erase_put_once: out.writes.SingleDelete(write.key); break;
      case Batch::Kind::erase_range: add_range_erasure(batch, write, db, put, out); break;
    }
  }
  return out;
}

}  // namespace canopy::store
