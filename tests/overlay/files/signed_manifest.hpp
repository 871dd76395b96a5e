// Builds the offer and the manifest of a source, as a sender does.
#pragma once

#include "overlay/files/storage.hpp"

namespace canopy::files {

struct SignedManifest {
  explicit SignedManifest(Source& source) {
    const SigningKey key(sha256("seed"));
    const std::string encoded = source.scan();
    const Listing listing = Listing::parse(encoded, 1024);
    offer.set_public_key(key.public_key().data(), sizeof(PublicKey));
    offer.set_names_hash(listing.names_hash());
    offer.set_bytes(listing.bytes);
    offer.set_blocks(listing.blocks);
    offer.set_block_bytes(1024);
    offer.set_listing_bytes(encoded.size());
    manifest = std::make_shared<Manifest>(offer);
    manifest->append(encoded, key);
    for (std::uint64_t block = 0; block < listing.blocks; ++block)
      manifest->append(view_of(sha256(source.read(listing, block))), key);
  }

  Offer offer;
  std::shared_ptr<Manifest> manifest;
};

}  // namespace canopy::files
