#include "files/listing.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "base/codec/bytes.hpp"
#include "base/crypto.hpp"
#include "files/env.hpp"
#include "files/exclusion.hpp"

namespace canopy::files {
namespace {

constexpr std::size_t name_bytes_max = 255;
constexpr std::size_t target_bytes_max = 4095;
constexpr std::uint64_t file_bytes_max = std::uint64_t{1} << 42;

// By their bits in an entry of the kind OPTIONS.
constexpr std::array option_bits{&TreeOptions::replace, &TreeOptions::unsafe_links,
                                 &TreeOptions::times, &TreeOptions::sparse};

TreeOptions options_in(const ListedEntry& entry) {
  if (entry.mode() >> option_bits.size() != 0)
    throw FileError("it was sent with an option that this version lacks: upgrade canopy here");
  TreeOptions options{.excluded = {entry.excluded().begin(), entry.excluded().end()}};
  check_patterns(options.excluded);
  for (std::size_t bit = 0; bit < option_bits.size(); ++bit)
    options.*option_bits.at(bit) = (entry.mode() >> bit & 1) != 0;
  return options;
}

const char* defect_of(const ListedEntry& entry, const TreeOptions& options) {
  const std::string_view name = entry.name();
  if (name.empty() || name == "." || name == ".." || name.size() > name_bytes_max ||
      name.find('/') != std::string::npos || name.find('\0') != std::string::npos)
    return "is not a plain name inside the destination";
  if (is_reserved(name)) return "has a name that is reserved for receivers";
  if (entry.depth() >= depth_max) return "is more than 128 levels deep";
  if (!ListedEntry::Kind_IsValid(entry.kind()) || entry.kind() == ListedEntry::OPTIONS)
    return "is not a file, a directory or a link";
  if (entry.mode() > 0777) return "has a set-id or sticky bit";
  if (entry.size() > (entry.kind() == ListedEntry::REGULAR ? file_bytes_max : 0))
    return "is too large";
  if (entry.modified_ns() >= 1'000'000'000) return "has an invalid time";
  if (entry.kind() != ListedEntry::LINK) return nullptr;
  const std::string& target = entry.target();
  if (target.empty() || target.size() > target_bytes_max || target.find('\0') != std::string::npos)
    return "is a link with an invalid target";
  if (!options.unsafe_links && !stays_inside(target, entry.depth()))
    return "is a link that may lead outside the destination: use --copy-links, --unsafe-links or "
           "--exclude";
  return nullptr;
}

std::size_t count_entries(queue::ByteReader in) {
  std::size_t count = 0;
  while (count < entries_max && !in.text().empty()) ++count;
  return count;
}

}  // namespace

// A ".." after a name is refused, because that name could be another link.
bool stays_inside(std::string_view target, std::size_t depth) {
  if (target.starts_with('/')) return false;
  while (!target.empty()) {
    const std::string_view part = target.substr(0, target.find('/'));
    target.remove_prefix(std::min(part.size() + 1, target.size()));
    if (is_reserved(part) || (part == ".." && depth == 0)) return false;
    if (!part.empty() && part != ".") depth = part == ".." ? depth - 1 : 0;
  }
  return true;
}

bool overlap(const Names& some, const Names& others) {
  return std::ranges::any_of(some, [&](const std::string& name) { return others.contains(name); });
}

std::string tag_of(std::string_view text) {
  return std::string(view_of(sha256(text)).substr(0, name_tag_bytes));
}

Listing Listing::parse(std::string_view encoded, std::size_t block_size) {
  Listing listing;
  listing.block_bytes = block_size;
  std::vector<Entry>& all = listing.entries;
  std::vector<std::size_t> branch;  // the previous entry and its ancestors, by depth
  queue::ByteReader in(encoded);
  if (const auto first = parse_as<ListedEntry>(queue::ByteReader(encoded).text());
      first && first->kind() == ListedEntry::OPTIONS) {
    listing.options = options_in(*first);
    in.text();
  }
  all.reserve(count_entries(in));
  ListedEntry listed;
  do {
    const std::string_view text = in.text();
    if (!in.ok() || !listed.ParseFromArray(text.data(), static_cast<int>(text.size())) ||
        listed.depth() > branch.size() || all.size() == entries_max)
      throw FileError("the manifest is malformed");
    const std::size_t depth = listed.depth();
    const std::size_t parent = depth == 0 ? Entry::top : branch[depth - 1];
    const std::uint64_t first = listing.blocks;
    listing.blocks += (listed.size() + block_size - 1) / block_size;
    if (listed.kind() == ListedEntry::LINK) listing.targets[all.size()] = listed.target();
    all.push_back({.name = listed.name(),
                   .size = listed.size(),
                   .modified = {listed.modified_s(), listed.modified_ns()},
                   .sent_order = listed.sent_order(),
                   .parent = static_cast<std::uint32_t>(parent),
                   .first_block = static_cast<std::uint32_t>(first),
                   .end_block = static_cast<std::uint32_t>(listing.blocks),
                   .kind = listed.kind(),
                   .mode = static_cast<std::uint16_t>(listed.mode()),
                   .has_time = listing.options.times && !listed.untimed(),
                   .unchecked = listed.unchecked()});
    if (depth == 0 && listed.replaced_order() != 0) {
      Replacement& latest = listing.replacements[listed.name()];
      latest = {listed.replaced_order(), {listed.excluded().begin(), listed.excluded().end()}};
      check_patterns(latest.excluded);
    }
    const char* defect = defect_of(listed, listing.options);
    if (depth != 0 && !all[parent].is_directory()) defect = "is not inside a directory";
    if (!defect && depth < branch.size() && all[branch[depth]].name >= listed.name())
      defect = "is listed twice or out of order";
    if (defect)
      throw FileError(fmt::format("'{}' {}", listing.path(all.size() - 1).substr(0, 4096), defect));
    if (listing.blocks > UINT32_MAX)
      throw FileError("this is too much for one transfer: send it in parts");
    branch.resize(depth);
    branch.push_back(all.size() - 1);
    for (const std::size_t index : branch) all[index].end = static_cast<std::uint32_t>(all.size());
    listing.files += all.back().is_file() ? 1 : 0;
    listing.bytes += listed.size();
  } while (!in.finished());
  return listing;
}

void Listing::append(std::string& encoded, const ListedEntry& entry) {
  queue::ByteWriter out;
  out.varint(entry.ByteSizeLong());
  encoded += out.view();
  entry.AppendToString(&encoded);
}

std::string Listing::encode(const TreeOptions& options) {
  ListedEntry entry;
  entry.set_kind(ListedEntry::OPTIONS);
  // Nothing reads this name, but it is part of the hashes that identify stored versions.
  entry.set_name("upgrade canopy on this host: an option of the sender");
  for (std::size_t bit = 0; bit < option_bits.size(); ++bit)
    if (options.*option_bits.at(bit)) entry.set_mode(entry.mode() | 1U << bit);
  if (options.replace)
    for (const std::string& pattern : options.excluded) entry.add_excluded(pattern);
  std::string encoded;
  if (entry.mode() != 0) append(encoded, entry);
  return encoded;
}

const Entry& Listing::top_of(std::size_t index) const {
  while (entries[index].parent != Entry::top) index = entries[index].parent;
  return entries[index];
}

std::string Listing::path(std::size_t index) const {
  std::size_t size = 0;
  for (std::size_t i = index; i != Entry::top; i = entries[i].parent)
    size += entries[i].name.size() + 1;
  std::string joined(size - 1, '/');
  for (std::size_t i = index; i != Entry::top; i = entries[i].parent) {
    size -= entries[i].name.size() + 1;
    entries[i].name.copy(&joined[size], std::string::npos);
  }
  return joined;
}

std::string Listing::target(std::size_t index) const {
  return entries[index].is_link() ? targets.at(index) : std::string();
}

std::vector<std::size_t> Listing::children(std::size_t parent) const {
  const bool is_top = parent == Entry::top;
  const std::size_t end = is_top ? entries.size() : entries[parent].end;
  std::vector<std::size_t> found;
  for (std::size_t i = is_top ? 0 : parent + 1; i < end; i = entries[i].end) found.push_back(i);
  return found;
}

Names Listing::names() const {
  Names found;
  for (const std::size_t index : children(Entry::top)) found.insert(entries[index].name);
  return found;
}

std::string Listing::names_hash() const {
  return std::string(view_of(sha256(fmt::to_string(fmt::join(names(), "/")))).substr(0, 16));
}

Extent Listing::extent(std::uint64_t block) const {
  CANOPY_ASSERT(block < blocks);
  const auto holds_block = [&](std::size_t i) {
    return i < entries.size() && entries[i].first_block <= block && block < entries[i].end_block;
  };
  // Threads go through blocks in order, so the last result or its successor usually fits.
  thread_local std::size_t index = 0;
  if (!holds_block(index)) ++index;
  if (!holds_block(index))
    index = std::ranges::upper_bound(entries, block, {}, &Entry::end_block) - entries.begin();
  const std::uint64_t offset = (block - entries[index].first_block) * block_bytes;
  return {index, offset, std::min<std::size_t>(block_bytes, entries[index].size - offset)};
}

}  // namespace canopy::files
