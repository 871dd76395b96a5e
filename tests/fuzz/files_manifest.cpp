// The listing in a transfer's manifest, and the announcement that precedes it.
#include "../files/listing_invariants.hpp"
#include "files/catalog.hpp"

using namespace canopy::files;

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string bytes(reinterpret_cast<const char*>(data), size);
  Catalog catalog;
  catalog.read("canopy-files 1\n" + bytes);
  for (const Offer& offer : catalog.offers()) CANOPY_ASSERT(is_valid(offer));
  try {
    CANOPY_ASSERT(is_safe(Listing::parse(bytes, 1024)));
  } catch (const FileError&) {
    // Refusing is correct for most inputs.
  }
  return 0;
}
