#include "overlay/channel/loads.hpp"

namespace canopy::channel {
namespace {

// A prefix is a u64 and a u32. A load for channels starts with one, and a load for direct paths
// with two.
constexpr std::size_t load_prefix_size = sizeof(std::uint64_t) + sizeof(std::uint32_t);

char* write_prefix(char* to, std::uint64_t number, std::size_t size) {
  wire::store_big_endian(to, number);
  wire::store_big_endian(to + sizeof number, static_cast<std::uint32_t>(size));
  return to + load_prefix_size;
}

bool take_prefix(Buffer& bytes, std::uint64_t& number, std::uint32_t& size) {
  if (bytes.size() < load_prefix_size) return false;
  number = wire::load_big_endian<std::uint64_t>(bytes.data());
  size = wire::load_big_endian<std::uint32_t>(bytes.data() + sizeof number);
  bytes = bytes.slice(load_prefix_size, bytes.size() - load_prefix_size);
  return true;
}

}  // namespace

std::optional<Load> parse_load(const Buffer& body) {
  Load load;
  Buffer rest = body;
  if (!take_prefix(rest, load.number, load.batch.count)) return std::nullopt;
  if (load.batch.count != 0) {
    if (!wire::is_batch(rest.view(), load.batch.count)) return std::nullopt;
    load.batch.body = std::move(rest);
    return load;
  }
  std::uint32_t size = 0;
  if (!take_prefix(rest, load.oldest, size) || size > rest.size()) return std::nullopt;
  load.direct = {rest.slice(0, size), rest.slice(size, rest.size() - size)};
  return load;
}

void add_to_mask(std::string& mask, std::size_t offset) {
  mask.resize(offset / 8 + 1);
  mask.back() = static_cast<char>(mask.back() | 1 << offset % 8);
}

std::optional<Buffer> select_messages(const wire::Batch& load, std::uint32_t first,
                                      std::uint32_t count, std::string_view mask) {
  if (count == 0 || count > load.count || first > load.count - count) return std::nullopt;
  if (mask.empty()) return wire::slice_batch(load.body, load.count, first, count);
  wire::BatchReader reader(load.body.view(), load.count);
  for (; first != 0; --first) reader.next();
  wire::BatchWriter selected;
  for (std::size_t offset = 0; offset < 8 * mask.size() && !reader.done(); ++offset) {
    const std::string_view message = reader.next();
    if ((mask[offset / 8] >> offset % 8 & 1) == 0) continue;
    if (!selected.has_room_for(message.size())) return std::nullopt;
    selected.append_encoded(message);
  }
  if (selected.count() != count) return std::nullopt;
  return selected.finish().body;
}

LoadPlace LoadWriter::add(const wire::NamedEntry& entry) {
  if (!entries_.has_room_for(entry.size() + load_prefix_size)) seal();
  if (entries_load_ <= sealed_up_to_) entries_load_ = ++last_;
  entry.append_to(entries_);
  return {entries_load_, static_cast<std::uint16_t>(entries_.count() - 1)};
}

std::uint64_t LoadWriter::add_record(std::string_view record, std::string_view body) {
  if (records_.size() + bodies_.size() + body.size() > wire::batch_bytes_max) seal();
  if (records_load_ <= sealed_up_to_) records_load_ = ++last_;
  records_ += record;
  bodies_ += body;
  return records_load_;
}

void LoadWriter::seal() {
  while (is_open()) {
    wire::BatchWriter load;
    ++sealed_up_to_;
    if (sealed_up_to_ == entries_load_) {
      const auto [body, count] = entries_.finish();
      char* const to = load.append(load_prefix_size + body.size());
      wire::copy_bytes(body.view(), write_prefix(to, sealed_up_to_, count));
    } else {
      char* to = load.append(2 * load_prefix_size + records_.size() + bodies_.size());
      to = write_prefix(to, sealed_up_to_, 0);
      to = write_prefix(to, oldest_, records_.size());
      to = wire::copy_bytes(records_, to);
      wire::copy_bytes(bodies_, to);
      records_.clear();
      bodies_.clear();
    }
    sealed_.push_back(load.finish().body);
  }
}

}  // namespace canopy::channel
