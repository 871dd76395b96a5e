// The files of one host's /etc/canopy as a tar archive (POSIX ustar). Each file belongs to root
// and the group canopy and has mode 0640, so that the service can read it and other users cannot.
// The exception is pgpass, which libpq accepts only with mode 0600, so it belongs to the user
// canopy. Failures throw Failure.
#pragma once

#include <map>
#include <string>
#include <vector>

namespace canopy::tools {

// Contents by file name.
using BundleFiles = std::map<std::string, std::string>;

// Reads the user's files, and refuses names that clash with each other or with the CA's files.
BundleFiles read_bundle_files(const std::vector<std::string>& paths);

// Refuses a file that contains the key of the CA, or of another of its peers.
void refuse_foreign_keys(const BundleFiles& files, const std::string& ca_directory,
                         const std::string& peer);

std::string to_tar(const BundleFiles& files);

}  // namespace canopy::tools
