// The history of a top-level name: the transfers that have it, newest first. Each that stands gives
// the name a whole tree. Names appear here as their tags (listing.hpp). No I/O.
#pragma once

#include <functional>
#include <span>

#include "files/listing.hpp"

namespace canopy::files {

// A transfer with more names has no tags, and its names share one history.
inline constexpr std::size_t tagged_names_max = 1024;
// The value of Offer::back_to for what each host had before the first transfer.
inline constexpr std::uint64_t before_first_transfer = 1;

void set_name_tags(Offer& offer, const Names& names, std::size_t payload_bytes_max = SIZE_MAX);
// Stands for all names of the offer together. For a single name, it is that name's tag.
std::string joint_tag(const Offer& offer);
// Of each name, or else only the joint tag.
std::vector<std::string> tags_of(const Offer& offer);
bool has_tag(const Offer& offer, std::string_view tag);

// Whether some host has installed it. It may have been withdrawn since.
bool was_delivered(const Offer& offer);
// Whether it is part of the history, because hosts have installed it or may do so.
bool stands(const Offer& offer);
bool is_withdrawn(const Offer& offer, std::string_view tag);
bool is_same_tree(const Offer& offer, const Offer& other, std::string_view tag);

// The newest of `versions` that stands and has this name, up to this order, or null.
const Offer* version_at(std::span<const Offer> versions, std::string_view tag,
                        std::uint64_t order = UINT64_MAX);

// Whether a plain send is known to lack files of the trees that it adds to. A stored offer may not
// say so, and then the numbers of files show it.
bool is_partial(std::span<const Offer> versions, const Offer& offer);

// The content hashes of the versions that a host needs for the latest `limit(tag)` different trees
// of each name, and for the latest whose command has succeeded.
Names versions_to_keep(std::span<const Offer> versions,
                       const std::function<std::size_t(const std::string& tag)>& limit,
                       const std::function<bool(const Offer&)>& has_succeeded);

}  // namespace canopy::files
