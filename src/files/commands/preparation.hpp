// Makes the offer and the manifest of a transfer: lists the source, and hashes it on the pool.
#pragma once

#include "files/pipeline.hpp"
#include "files/storage.hpp"

namespace canopy::files {

// Either files, or the complete manifest of a version whose blocks only the receivers have.
struct Content {
  std::shared_ptr<Source> source = nullptr;
  std::shared_ptr<const Manifest> version = nullptr;
  std::size_t block_bytes = 0;  // 0 lets the size of the files decide
  std::uint64_t back_to = 0;    // as in Offer
};

std::size_t largest_block(const Locality& here);
// Sets the fields that follow from the listing. Throws FileError if it is too large.
void describe_listing(Offer& offer, const Listing& listing, std::size_t encoded_bytes);

class Preparation {
 public:
  // `on_step` is called once the manifest has its listing, and whenever it grows.
  Preparation(Env& env, Content content, const SendFilesOptions& options, Env::Done on_step);

  // It has its id from the start.
  const Offer& offer() const noexcept { return offer_; }
  // Null until the source has been listed.
  const std::shared_ptr<Manifest>& manifest() const noexcept { return manifest_; }
  // Keeps the pool busy with the next blocks.
  void hash_some();

 private:
  Env& env_;
  const std::shared_ptr<Source> source_;
  const Env::Done on_step_;
  const SigningKey key_;
  Offer offer_;
  std::shared_ptr<Manifest> manifest_;
  std::uint64_t hashing_ = 0;  // the end of the started jobs
  bool failed_ = false;
  Pipeline hashes_;
  Lifetime lifetime_;
};

}  // namespace canopy::files
