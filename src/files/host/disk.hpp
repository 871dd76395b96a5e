// The Source and the Destination on a real file system.
#pragma once

#include "files/env.hpp"
#include "files/storage.hpp"

namespace canopy::files {

// A path that is itself a symbolic link is followed. The options say what becomes of those below.
std::shared_ptr<Source> open_source(const SendFilesOptions& options);

// Creates the directory if necessary, and locks it for this group. Throws FileError.
std::shared_ptr<Destination> open_destination(const ReceiveFilesOptions& options,
                                              const Locality& here);

}  // namespace canopy::files
