// The bytes that releases have written for sample values, from tests/data/compat.
//
// With CANOPY_RECORD_BYTES=FILE, the tests append their samples to FILE instead of checking them.
#pragma once

#include <cstdlib>
#include <fstream>
#include <stdexcept>
#include <string>
#include <string_view>

#include <boost/algorithm/hex.hpp>

namespace canopy::compat {

inline std::string hex_of(std::string_view bytes) {
  return boost::algorithm::hex_lower(std::string(bytes));
}

inline std::string released_bytes(const std::string& name) {
  for (const std::string release : {"8ee1399", "97d2126f", "89312439"}) {
    std::ifstream file(CANOPY_TEST_DATA_DIR "/compat/" + release + "/packed-bytes.txt");
    for (std::string found, hex; file >> found >> hex;)
      if (found == name) return boost::algorithm::unhex(hex);
  }
  throw std::runtime_error("packed-bytes.txt has no entry " + name);
}

// Returns false if this run checks the samples instead.
inline bool record_bytes(const std::string& name, std::string_view bytes) {
  const char* path = std::getenv("CANOPY_RECORD_BYTES");
  if (path) std::ofstream(path, std::ios::app) << name << ' ' << hex_of(bytes) << '\n';
  return path != nullptr;
}

}  // namespace canopy::compat
