// The database that `canopy storage attach` gave to a gateway, remembered in DIR/storage.json so
// that a restart with the old options still finds the queues. Functions block on the disk and
// throw StartError.
#pragma once

#include <canopy/storage_options.hpp>

namespace canopy::node {

// Stores the URL and `allow_unreplicated`.
void save_attached_storage(const std::string& directory, const StorageOptions& storage);

// Adds the attached database, if there is one and the options name no other.
StorageOptions with_attached_storage(const std::string& directory, StorageOptions storage);

}  // namespace canopy::node
