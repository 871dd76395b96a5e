// Decides which copy of a file group's catalog counts. Pure functions.
#pragma once

#include "overlay/wire/durable_messages.hpp"
#include "overlay/wire/file_traffic.hpp"
#include "overlay/wire/scribe_messages.hpp"

namespace canopy::peer {

using durable::CatalogCopy;
using wire::catalog_content_prefix, wire::is_catalog;

// A job with this name gets a catalog only from a peer that has a majority of its neighbours.
inline constexpr const char* majority_subscriber = "files with majority";

// File jobs give their subscriptions one of these names.
inline bool is_file_subscriber(std::string_view name) noexcept {
  return name == "canopy file" || name == "files" || name == majority_subscriber;
}

bool is_well_formed(const CatalogCopy& copy);

// Whether `copy` is the better one. The copy that knows of a later event wins. If both do, or
// neither, the later copy wins.
//
// Epochs cannot decide this, because they start again when a group that nobody created is founded
// anew. Clocks only break a tie, because a receiver may republish an old catalog.
bool outranks(const CatalogCopy& copy, const CatalogCopy& other);

// Whether a copy may be used under the root's definition of its group.
enum class Validity : std::uint8_t {
  valid,
  unknown,  // The copy belongs to a definition that the root lacks, and which may yet return.
  revoked,  // The group has been deleted, or its first access list excludes the publisher.
};
Validity validity_of(const CatalogCopy& copy, const wire::GroupState& group);

}  // namespace canopy::peer
