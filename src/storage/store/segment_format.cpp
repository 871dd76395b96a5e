#include "storage/store/segment_format.hpp"

#include <algorithm>
#include <array>
#include <cstring>

#include <fmt/format.h>
#include <libdeflate.h>

#include "base/assert.hpp"
#include "base/codec/big_endian.hpp"

namespace canopy::store {
namespace {

constexpr std::string_view segment_magic = "CANOPYL1";
constexpr std::uint32_t frame_magic = 0xCA9F0F01;
constexpr std::size_t record_header_size = 4;
constexpr std::size_t covered_from = 8;  // the checksum covers a frame from here

template <typename Number>
Number get(std::string_view from, std::size_t offset) {
  return wire::load_big_endian<Number>(from.data() + offset);
}

std::uint32_t checksum(std::uint32_t start, std::string_view bytes) {
  return ::libdeflate_crc32(start, bytes.data(), bytes.size());
}

std::uint32_t checksum_start(std::uint64_t number) {
  std::array<char, sizeof number> bytes;
  wire::store_big_endian(bytes.data(), number);
  return checksum(0, {bytes.data(), bytes.size()});
}

std::size_t padded(std::size_t size) {
  return (size + frame_alignment - 1) / frame_alignment * frame_alignment;
}

bool holds_records(std::string_view body, std::uint32_t count) {
  for (; count > 0; --count) {
    if (body.size() < record_header_size) return false;
    std::size_t size = get<std::uint32_t>(body, 0);
    if (size > body.size() - record_header_size) return false;
    body.remove_prefix(record_header_size + size);
  }
  return body.empty();
}

// Most of the newest segment can be unused, and each start reads all of it. This function and the
// next therefore leave their loops over bytes to memcmp() and memchr().
bool has_only_zeros(std::string_view segment, std::size_t from) {
  if (from >= segment.size()) return true;
  const std::string_view rest = segment.substr(from);
  return rest.front() == '\0' && rest.starts_with(rest.substr(1));
}

bool was_synced(std::string_view segment, std::size_t from, std::uint64_t number,
                std::uint64_t index) {
  constexpr auto first_byte = static_cast<char>(frame_magic >> 24);
  for (std::size_t offset = segment.find(first_byte, from); offset != std::string_view::npos;
       offset = segment.find(first_byte, padded(offset + 1))) {
    if (offset % frame_alignment != 0) continue;
    std::optional<Frame> frame = read_frame(segment, offset, number);
    if (frame && frame->synced >= index) return true;
  }
  return false;
}

// Tells the remains of the frame for record `next` from the old contents of a recycled file. One
// field of its header may be damaged, or the header may end in zeros.
bool begins_frame(std::string_view bytes, std::uint64_t next) {
  if (bytes.size() < frame_header_size) return false;
  const auto first = get<std::uint64_t>(bytes, 16);
  const bool follows = get<std::uint64_t>(bytes, 24) + 1 == next;
  if (get<std::uint32_t>(bytes, 0) != frame_magic) return first == next && follows;
  return first == next || first == 0 || follows;
}

}  // namespace

std::string encode(const SegmentHeader& header) {
  std::string bytes(segment_header_size, '\0');
  std::copy(segment_magic.begin(), segment_magic.end(), bytes.begin());
  wire::store_big_endian(bytes.data() + 8, header.number);
  wire::store_big_endian(bytes.data() + 16, header.first);
  std::copy(header.owner.cluster.bytes.begin(), header.owner.cluster.bytes.end(),
            bytes.begin() + 24);
  std::copy(header.owner.node.bytes.begin(), header.owner.node.bytes.end(), bytes.begin() + 40);
  wire::store_big_endian(bytes.data() + 60, checksum(0, std::string_view(bytes).substr(0, 60)));
  return bytes;
}

std::optional<SegmentHeader> decode_segment_header(std::string_view bytes) {
  if (bytes.size() < segment_header_size || !bytes.starts_with(segment_magic) ||
      get<std::uint32_t>(bytes, 60) != checksum(0, bytes.substr(0, 60)))
    return std::nullopt;
  SegmentHeader header{get<std::uint64_t>(bytes, 8), get<std::uint64_t>(bytes, 16), {}};
  std::copy_n(bytes.begin() + 24, 16, header.owner.cluster.bytes.begin());
  std::copy_n(bytes.begin() + 40, 16, header.owner.node.bytes.begin());
  return header;
}

std::optional<Frame> read_frame(std::string_view segment, std::size_t offset,
                                std::uint64_t number) {
  if (offset > segment.size() || segment.size() - offset < frame_header_size) return std::nullopt;
  std::string_view bytes = segment.substr(offset);
  if (get<std::uint32_t>(bytes, 0) != frame_magic) return std::nullopt;
  std::size_t body_size = get<std::uint32_t>(bytes, 8);
  if (body_size > bytes.size() - frame_header_size) return std::nullopt;
  std::size_t size = frame_header_size + body_size;
  if (get<std::uint32_t>(bytes, 4) !=
      checksum(checksum_start(number), bytes.substr(covered_from, size - covered_from)))
    return std::nullopt;
  Frame frame{get<std::uint64_t>(bytes, 16), get<std::uint32_t>(bytes, 12),
              get<std::uint64_t>(bytes, 24), bytes.substr(frame_header_size, body_size),
              padded(size)};
  if (!holds_records(frame.body, frame.count)) return std::nullopt;
  return frame;
}

std::string_view take_record(std::string_view& body) {
  std::string_view record = body.substr(record_header_size, get<std::uint32_t>(body, 0));
  body.remove_prefix(record_header_size + record.size());
  return record;
}

Scan scan_frames(std::string_view segment, const SegmentHeader& header, std::uint64_t end,
                 const UseRecord& use) {
  Scan scan{header.first, segment_header_size, false};
  while (scan.next < end) {
    std::optional<Frame> frame = read_frame(segment, scan.end, header.number);
    if (!frame || frame->first != scan.next) {
      scan.damaged_before = was_synced(segment, scan.end, header.number, scan.next);
      break;
    }
    std::string_view body = frame->body;
    for (std::uint32_t i = 0; i < frame->count && scan.next < end; ++i, ++scan.next)
      use(scan.next, take_record(body));
    scan.end += frame->size;
  }
  return scan;
}

SegmentEnd examine_end(std::string_view segment, const SegmentHeader& header, const Scan& scan,
                       std::uint64_t segment_bytes) {
  if (has_only_zeros(segment, scan.end)) return SegmentEnd::clean;
  // A segment is made at its full size, and is only ever shortened to the end of a frame.
  if (segment.size() < segment_bytes) return SegmentEnd::truncated;
  const bool may_be_recycled = header.number > 2;
  const bool is_incomplete = !may_be_recycled ||
                             begins_frame(segment.substr(scan.end), scan.next) ||
                             was_synced(segment, scan.end, header.number, 0);  // any later frame
  return is_incomplete ? SegmentEnd::incomplete : SegmentEnd::clean;
}

std::string describe(SegmentEnd end, const Scan& scan) {
  if (end == SegmentEnd::truncated)
    return fmt::format("ends within record {}, at byte {}: it is truncated", scan.next, scan.end);
  return fmt::format(
      "the incomplete record {}, at byte {}, is discarded at start-up with all that follows it. "
      "That is harmless if a crash interrupted its write, but loses acknowledged changes if the "
      "file was damaged",
      scan.next, scan.end);
}

FrameBuilder::FrameBuilder(std::size_t body_wanted) : body_wanted_(body_wanted) {
  copies_.reserve(frame_header_size + body_wanted + 2 * (record_header_size + copied_max));
  clear();
}

void FrameBuilder::clear() {
  copies_.assign(frame_header_size, '\0');
  pieces_.assign(1, {copies_.data(), copies_.size()});
  body_size_ = 0;
  count_ = 0;
}

std::size_t FrameBuilder::size_with(std::size_t extra) const {
  return padded(frame_header_size + body_size_ + record_header_size + extra);
}

void FrameBuilder::copy(std::string_view bytes) {
  CANOPY_ASSERT(copies_.capacity() - copies_.size() >= bytes.size());
  const char* end = copies_.data() + copies_.size();
  copies_.insert(copies_.end(), bytes.begin(), bytes.end());
  std::string_view& last = pieces_.back();
  if (last.data() + last.size() == end)
    last = {last.data(), last.size() + bytes.size()};
  else
    pieces_.emplace_back(end, bytes.size());
}

void FrameBuilder::add(std::string_view record) {
  CANOPY_ASSERT(!is_full());
  std::array<char, record_header_size> size;
  wire::store_big_endian(size.data(), static_cast<std::uint32_t>(record.size()));
  copy({size.data(), size.size()});
  if (record.size() <= copied_max)
    copy(record);
  else
    pieces_.push_back(record);
  body_size_ += record_header_size + record.size();
  ++count_;
}

std::span<const std::string_view> FrameBuilder::finish(std::uint64_t number, std::uint64_t first,
                                                       std::uint64_t synced) {
  char* header = copies_.data();
  wire::store_big_endian(header, frame_magic);
  wire::store_big_endian(header + 8, static_cast<std::uint32_t>(body_size_));
  wire::store_big_endian(header + 12, count_);
  wire::store_big_endian(header + 16, first);
  wire::store_big_endian(header + 24, synced);
  std::uint32_t sum = checksum(checksum_start(number), pieces_.front().substr(covered_from));
  for (std::size_t i = 1; i < pieces_.size(); ++i) sum = checksum(sum, pieces_[i]);
  wire::store_big_endian(header + 4, sum);
  std::size_t size = frame_header_size + body_size_;
  copy(std::string_view("\0\0\0\0\0\0\0", padded(size) - size));
  return pieces_;
}

}  // namespace canopy::store
