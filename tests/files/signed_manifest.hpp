// Builds the offer and the manifest of a source, as a sender does.
#pragma once

#include "files/storage.hpp"

namespace canopy::files {

struct SignedManifest {
  explicit SignedManifest(Source& source, std::uint32_t block_bytes = 1024,
                          std::uint64_t order = 0) {
    const SigningKey key(sha256("seed"));
    const std::string encoded = source.scan();
    const Listing listing = Listing::parse(encoded, block_bytes);
    offer.set_public_key(key.public_key().data(), sizeof(PublicKey));
    offer.set_names_hash(listing.names_hash());
    offer.set_bytes(listing.bytes);
    offer.set_blocks(listing.blocks);
    offer.set_block_bytes(block_bytes);
    offer.set_secret(std::string(32, 's'));
    offer.set_order(order);
    offer.set_listing_bytes(encoded.size());
    manifest = std::make_shared<Manifest>(offer);
    manifest->append(encoded, key);
    for (std::uint64_t block = 0; block < listing.blocks; ++block) {
      source.reader(listing)(block, blocks.emplace_back());
      manifest->append(view_of(sha256(blocks.back())), key, hint_for(blocks.back()));
    }
    offer.set_content_hash(manifest->content_hash());
  }

  Offer offer;
  std::shared_ptr<Manifest> manifest;
  std::vector<std::string> blocks;
};

}  // namespace canopy::files
