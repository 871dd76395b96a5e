// Reads a small file that may be a pipe, without waiting for ever for a writer that has gone, as
// would happen when SIGHUP reloads it.
#pragma once

#include <cstddef>
#include <string>

namespace canopy::net {

// Like read_file() with FileKind::any, but a named pipe must get a writer within 10 s.
std::string read_piped_file(const std::string& path, std::size_t bytes_max);

}  // namespace canopy::net
