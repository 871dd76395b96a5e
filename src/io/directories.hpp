// Durable and private directories. All functions block on the disk.
#pragma once

#include <string>

#include <boost/system/error_code.hpp>

namespace canopy::files {

// Makes the creation, renaming or removal of the directory's entries survive a power loss.
boost::system::error_code sync_directory(const std::string& path);

// Creates the directory with mode 0700 if it is missing, and missing parents with the default
// mode. Syncs the parent of each new directory, so that it survives a power loss.
boost::system::error_code make_private_directory(const std::string& path);

// Removes all permissions of the group and of others. Refuses to change a shared directory such
// as /tmp, which has the sticky bit.
boost::system::error_code restrict_to_owner(const std::string& path);

// Resolves a relative path now, because the application may change its working directory. An empty
// one stays empty.
void make_absolute(std::string& path);

}  // namespace canopy::files
