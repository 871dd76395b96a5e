#include "storage/store/segments.hpp"

#include <algorithm>
#include <array>
#include <filesystem>
#include <limits>

#include <fmt/format.h>

#include "base/assert.hpp"
#include "storage/store/damage.hpp"

namespace canopy::store {
namespace {

using boost::system::error_code;
using boost::system::result;

constexpr std::uint64_t open_end = std::numeric_limits<std::uint64_t>::max();
constexpr int sync_retries_max = 8;
constexpr const char* spare_name = "spare";
constexpr std::string_view newest_prefix = ".newest-";

}  // namespace

std::string segment_name(std::uint64_t number) { return fmt::format("{:016x}.log", number); }

std::optional<std::uint64_t> segment_number(const std::string& name) {
  if (name.size() != 20 || !name.ends_with(".log")) return std::nullopt;
  std::uint64_t number = 0;
  for (char c : name.substr(0, 16)) {
    bool is_digit = c >= '0' && c <= '9';
    if (!is_digit && !(c >= 'a' && c <= 'f')) return std::nullopt;
    number = number << 4 | static_cast<std::uint64_t>(is_digit ? c - '0' : c - 'a' + 10);
  }
  return number;
}

void require_newest_segment(const Disk& disk, const std::vector<std::string>& names) {
  std::uint64_t newest = 0;
  for (const std::string& name : names) newest = std::max(newest, segment_number(name).value_or(0));
  for (const std::string& name : names) {
    if (!name.starts_with(newest_prefix)) continue;
    const std::string segment = name.substr(newest_prefix.size()) + ".log";
    if (segment_number(segment).value_or(0) > newest)
      throw Damage(disk.path(segment),
                   "is missing: restore it, or accept the loss of its records by removing " +
                       disk.path(name));
  }
}

Segments::Segments(Disk& disk, const LogOptions& options)
    : disk_(disk), options_(options), frame_(options.frame_bytes) {
  CANOPY_ASSERT(options_.record_bytes_max + 1024 <= options_.segment_bytes);
  read_directory();
  if (!segments_.empty()) read_last();
}

void Segments::read_directory() {
  result<std::vector<std::string>> names = disk_.list();
  if (!names) throw Damage(disk_.path("."), "cannot be read: " + names.error().message());
  require_newest_segment(disk_, *names);
  for (const std::string& name : *names) {
    if (name.starts_with(newest_prefix)) newest_marker_ = name;
    has_spare_ = has_spare_ || name == spare_name;
    std::optional<std::uint64_t> number = segment_number(name);
    if (!number) continue;
    std::uint64_t first = read_header(*number).first;
    if (!segments_.empty() && first < segments_.back().first)
      throw Damage(disk_.path(name),
                   fmt::format("begins with record {}, the file before it with {}", first,
                               segments_.back().first));
    segments_.push_back({*number, first});
    next_number_ = *number + 1;
  }
}

SegmentHeader Segments::read_header(std::uint64_t number) {
  std::string name = segment_name(number);
  result<std::string> bytes = disk_.read(name, 0, segment_header_size);
  if (!bytes) throw Damage(disk_.path(name), "cannot be read: " + bytes.error().message());
  std::optional<SegmentHeader> header = decode_segment_header(*bytes);
  if (!header) throw Damage(disk_.path(name), "its header is damaged");
  if (header->number != number)
    throw Damage(
        disk_.path(name),
        fmt::format("has segment number {}, which does not match its name", header->number));
  if (header->owner.cluster != options_.owner.cluster)
    throw Damage(disk_.path(name),
                 "belongs to another cluster, " + header->owner.cluster.to_string());
  if (header->owner.node != options_.owner.node)
    throw Damage(disk_.path(name), foreign_files_problem(header->owner));
  return *header;
}

std::string Segments::read_all(std::uint64_t number) {
  std::string name = segment_name(number);
  result<std::string> bytes = disk_.read(name, 0, open_end);
  if (!bytes) throw Damage(disk_.path(name), "cannot be read: " + bytes.error().message());
  return std::move(*bytes);
}

void Segments::read_last() {
  const Segment& last = segments_.back();
  std::string bytes = read_all(last.number);
  const SegmentHeader header{last.number, last.first, options_.owner};
  Scan scan = scan_frames(bytes, header, open_end, [](std::uint64_t, std::string_view) {});
  if (scan.damaged_before)
    throw Damage(disk_.path(segment_name(last.number)),
                 fmt::format("record {}, at byte {}, is damaged", scan.next, scan.end));
  const std::string path = disk_.path(segment_name(last.number));
  const SegmentEnd end = examine_end(bytes, header, scan, options_.segment_bytes);
  if (end == SegmentEnd::truncated) throw Damage(path, describe(end, scan));
  if (end == SegmentEnd::incomplete) options_.on_discard(path + ": " + describe(end, scan));
  last_ = scan.next - 1;
  // A killed process leaves records that are readable but not durable. The store and the next
  // segment's header are about to depend on them.
  const std::string_view contents = std::string_view(bytes).substr(0, scan.end);
  error_code error = sync_last(contents, /*rewrite=*/false);
  // A failed sync may mark pages clean without writing them, so they are written again.
  for (int retry = 0; error && retry < sync_retries_max; ++retry)
    error = sync_last(contents, /*rewrite=*/true);
  if (error)
    throw Damage(disk_.path(segment_name(last.number)), "cannot be synced: " + error.message());
}

error_code Segments::sync_last(std::string_view contents, bool rewrite) {
  result<std::unique_ptr<File>> file = disk_.open(segment_name(segments_.back().number), false);
  if (!file) return file.error();
  (*file)->truncate(contents.size());  // only frees space, so a failure is harmless
  if (rewrite)
    if (error_code error = (*file)->write(0, std::span(&contents, 1))) return error;
  if (error_code error = (*file)->sync()) return error;
  return disk_.sync();
}

void Segments::replay(std::uint64_t from, const UseRecord& use) {
  if (from < first())
    throw Damage(disk_.path(segment_name(segments_.empty() ? 1 : segments_.front().number)),
                 fmt::format("begins with record {}: those from {} on are missing", first(), from));
  for (std::size_t i = 0; i < segments_.size(); ++i) {
    std::uint64_t end = i + 1 < segments_.size() ? segments_[i + 1].first : last_ + 1;
    if (end <= from) continue;
    const Segment& segment = segments_[i];
    std::string bytes = read_all(segment.number);
    Scan scan = scan_frames(bytes, {segment.number, segment.first, options_.owner}, end,
                            [&](std::uint64_t index, std::string_view record) {
                              if (index >= from) use(index, record);
                            });
    if (scan.next < end)
      throw Damage(
          disk_.path(segment_name(segment.number)),
          fmt::format("record {}, at byte {}, is damaged or missing; expected records up to {}",
                      scan.next, scan.end, end - 1));
  }
}

error_code Segments::verify_files() {
  const result<std::vector<std::string>> names = disk_.list();
  if (!names) return names.error();
  const auto is_listed = [&](const Segment& segment) {
    return std::ranges::binary_search(*names, segment_name(segment.number));
  };
  const auto exists = [](const std::string& path) {
    std::error_code ignored;
    return std::filesystem::exists(path, ignored);
  };
  if (std::ranges::all_of(segments_, is_listed) && std::ranges::all_of(options_.companions, exists))
    return {};
  return make_error_code(boost::system::errc::no_such_file_or_directory);
}

error_code Segments::prepare() {
  if (file_) return {};
  // Not an old segment's file, whose new name may not have reached the disk.
  if (!has_spare_) disk_.remove(spare_name);
  result<std::unique_ptr<File>> file = disk_.open(spare_name, !has_spare_);
  if (!file) return file.error();
  has_spare_ = true;
  Segment segment{next_number_, last_ + 1};
  if (error_code error = name_spare(**file, segment)) {
    file->reset();
    remove_spare();
    return error;
  }
  file_ = std::move(*file);
  synced_end_ = end_ = segment_header_size;
  marked_ = 0;
  record_newest();
  return {};
}

// The segment's name is already synced. A marker that lags or is absent only detects less, so
// errors are ignored.
void Segments::record_newest() {
  std::string name = fmt::format("{}{:016x}", newest_prefix, segments_.back().number);
  const bool recorded = newest_marker_.empty() ? disk_.open(name, true).has_value()
                                               : !disk_.rename(newest_marker_, name);
  if (recorded) newest_marker_ = std::move(name);
}

error_code Segments::name_spare(File& file, const Segment& segment) {
  std::string header = encode({segment.number, segment.first, options_.owner});
  std::array<std::string_view, 1> pieces{header};
  if (error_code error = file.allocate(options_.segment_bytes)) return error;
  if (error_code error = file.write(0, pieces)) return error;
  if (error_code error = file.sync()) return error;
  if (error_code error = disk_.rename(spare_name, segment_name(segment.number))) return error;
  // From here on the name may be on the disk, whatever else fails.
  has_spare_ = false;
  ++next_number_;
  segments_.push_back(segment);
  return disk_.sync();
}

// So that its room can be used for what is smaller.
void Segments::remove_spare() {
  if (has_spare_ && !disk_.remove(spare_name)) has_spare_ = false;
}

error_code Segments::append(std::span<const Buffer> records) {
  while (!records.empty()) {
    error_code error = prepare();
    if (error) return error;
    std::size_t taken = 0;
    written_ = last_;
    error = write(records, taken);
    if (!error) error = file_->sync();
    if (error) {
      abandon();
      return error;
    }
    synced_end_ = end_;
    last_ = written_;
    records = records.subspan(taken);
    if (!records.empty()) file_.reset();  // it is full
  }
  return {};
}

// As many as fit the segment.
error_code Segments::write(std::span<const Buffer> records, std::size_t& taken) {
  while (taken < records.size()) {
    frame_.clear();
    while (taken < records.size() && !frame_.is_full() &&
           end_ + frame_.size_with(records[taken].size()) <= options_.segment_bytes)
      frame_.add(records[taken++].view());
    if (frame_.count() == 0) return {};
    if (error_code error = write_frame()) return error;
  }
  return {};
}

error_code Segments::write_frame() {
  std::span<const std::string_view> pieces =
      frame_.finish(segments_.back().number, written_ + 1, last_);
  if (error_code error = file_->write(end_, pieces)) return error;
  for (std::string_view piece : pieces) end_ += piece.size();
  written_ += frame_.count();
  marked_ = last_;
  return {};
}

void Segments::abandon() {
  file_->truncate(synced_end_);
  file_.reset();
}

error_code Segments::cut_before(std::uint64_t index) {
  while (segments_.size() > 1 && segments_[1].first <= index) {
    std::string name = segment_name(segments_.front().number);
    bool keep = !has_spare_;
    if (error_code error = keep ? disk_.rename(name, spare_name) : disk_.remove(name)) return error;
    segments_.erase(segments_.begin());
    // Synced before the next, so that no hole can appear, and before the spare
    // gets another header.
    if (error_code error = disk_.sync()) return error;
    has_spare_ = true;
  }
  return {};
}

void Segments::close() {
  frame_.clear();
  if (!file_ || marked_ == last_ || end_ + frame_.size_with(0) > options_.segment_bytes) return;
  written_ = last_;
  if (!write_frame()) file_->sync();
  file_.reset();
}

}  // namespace canopy::store
