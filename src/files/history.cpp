#include "files/history.hpp"

#include <algorithm>

namespace canopy::files {
namespace {

// The tags of one offer must leave most of an announcement to the others.
constexpr std::size_t payload_bytes_per_tagged_name = 256;

std::size_t offset_of_tag(std::string_view tags, std::string_view tag) {
  for (std::size_t offset = 0; offset < tags.size(); offset += name_tag_bytes)
    if (tags.substr(offset, name_tag_bytes) == tag) return offset;
  return std::string_view::npos;
}

std::string tree_tag_in(const Offer& offer, std::string_view tag) {
  const std::size_t offset = offset_of_tag(offer.name_tags(), tag);
  return offset < offer.tree_tags().size() ? offer.tree_tags().substr(offset, name_tag_bytes) : "";
}

}  // namespace

void set_name_tags(Offer& offer, const Names& names, std::size_t payload_bytes_max) {
  if (names.size() > std::min(tagged_names_max, payload_bytes_max / payload_bytes_per_tagged_name))
    return;
  offer.clear_name_tags();
  for (const std::string& name : names) *offer.mutable_name_tags() += tag_of(name);
}

std::string joint_tag(const Offer& offer) { return offer.names_hash().substr(0, name_tag_bytes); }

std::vector<std::string> tags_of(const Offer& offer) {
  std::vector<std::string> tags;
  for (std::size_t offset = 0; offset < offer.name_tags().size(); offset += name_tag_bytes)
    tags.push_back(offer.name_tags().substr(offset, name_tag_bytes));
  if (tags.empty()) tags.push_back(joint_tag(offer));
  return tags;
}

bool has_tag(const Offer& offer, std::string_view tag) {
  return offer.names_hash().starts_with(tag) ||
         offset_of_tag(offer.name_tags(), tag) != std::string_view::npos;
}

bool was_delivered(const Offer& offer) {
  return offer.stage() == Offer::DELIVERED ||
         (offer.stage() == Offer::WITHDRAWN && !offer.content_hash().empty() &&
          offer.problem().empty());
}

bool stands(const Offer& offer) { return offer.stage() == Offer::SEALED || was_delivered(offer); }

bool is_withdrawn(const Offer& offer, std::string_view tag) {
  return offer.stage() == Offer::WITHDRAWN ||
         offset_of_tag(offer.withdrawn_tags(), tag) != std::string_view::npos;
}

bool is_same_tree(const Offer& offer, const Offer& other, std::string_view tag) {
  const std::string tree = tree_tag_in(offer, tag);
  return offer.content_hash() == other.content_hash() ||
         (!tree.empty() && tree == tree_tag_in(other, tag));
}

const Offer* version_at(std::span<const Offer> versions, std::string_view tag,
                        std::uint64_t order) {
  const auto found = std::ranges::find_if(versions, [&](const Offer& each) {
    return each.order() <= order && stands(each) && has_tag(each, tag);
  });
  return found == versions.end() ? nullptr : &*found;
}

bool is_partial(std::span<const Offer> versions, const Offer& offer) {
  if (offer.whole() || !offer.paths_tag().empty()) return offer.partial();
  std::uint64_t larger = offer.files() + 1;
  for (const Offer& each : versions) {
    if (!stands(each) || each.order() >= offer.order() || each.names_hash() != offer.names_hash())
      continue;
    if (each.stage() == Offer::WITHDRAWN) break;
    if (each.files() >= larger) return true;
    if (each.whole()) break;
    // This one may have been a replacement, which would have removed some files.
    larger = std::max(larger, 2 * offer.files());
  }
  return false;
}

Names versions_to_keep(std::span<const Offer> versions,
                       const std::function<std::size_t(const std::string& tag)>& limit,
                       const std::function<bool(const Offer&)>& has_succeeded) {
  Names kept;
  Names with_success;
  std::map<std::string, std::vector<const Offer*>> trees;
  for (const Offer& version : versions) {
    for (const std::string& tag : tags_of(version)) {
      std::vector<const Offer*>& newer = trees[tag];
      const auto is_same = [&](const Offer* each) { return is_same_tree(*each, version, tag); };
      const bool is_recent = newer.size() < limit(tag) && std::ranges::none_of(newer, is_same);
      const bool is_last_good =
          limit(tag) != 0 && has_succeeded(version) && with_success.insert(tag).second;
      if (is_recent) newer.push_back(&version);
      if (is_recent || is_last_good) kept.insert(version.content_hash());
    }
  }
  return kept;
}

}  // namespace canopy::files
