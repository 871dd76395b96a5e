// The catalogs of file groups that a node stores, each in DIR/groups/ID.catalog:
//
//   "canopy catalog 1\n" | CatalogCopy of durable.proto | SHA-256 of all that
//
// Both functions block on the disk.
#pragma once

#include <vector>

#include "overlay/wire/durable_messages.hpp"

namespace canopy::node {

// Skips a damaged file with a warning, because other peers have copies.
std::vector<durable::CatalogCopy> read_catalogs(const std::string& data_directory);

// Replaces the file atomically and syncs it. An empty `encoded` removes it.
boost::system::error_code write_catalog(const std::string& data_directory, const Id& group,
                                        const std::string& encoded);

}  // namespace canopy::node
