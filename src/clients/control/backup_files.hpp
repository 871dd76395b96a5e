// The files that only a backup has, and a data directory does not.
#pragma once

namespace canopy::node {

// Says in one line which queues the backup lacks. It exists only if there are such queues.
inline constexpr const char* omission_file = "not-included.txt";

}  // namespace canopy::node
