#include "files/commands/preparation.hpp"

#include <fmt/format.h>

#include "files/catalog.hpp"
#include "files/pacer.hpp"
#include "files/parcels.hpp"

namespace canopy::files {
namespace {

constexpr std::size_t usual_block_bytes = std::size_t{64} << 10;
constexpr std::uint64_t usual_blocks_max = std::uint64_t{1} << 20;
constexpr std::uint64_t hash_job_bytes = std::uint64_t{2} << 20;
constexpr std::uint64_t hash_job_blocks_max = 2048;

// `block_bytes` is as in Content.
Listing parse_to_send(std::string_view encoded, std::size_t block_bytes, std::size_t largest) {
  if (block_bytes > largest)
    throw FileError("that version was sent with another --limit-payload: send it again");
  if (block_bytes != 0) return Listing::parse(encoded, block_bytes);
  Listing listing = Listing::parse(encoded, std::min(usual_block_bytes, largest));
  while (listing.bytes / listing.block_bytes > usual_blocks_max && listing.block_bytes < largest)
    listing = Listing::parse(encoded, std::min(2 * listing.block_bytes, largest));
  return listing;
}

Listing describe_content(Offer& offer, const Content& content, std::string_view encoded,
                         const Locality& here) {
  Listing listing = parse_to_send(encoded, content.block_bytes, largest_block(here));
  describe_listing(offer, listing, encoded.size());
  set_name_tags(offer, listing.names(), here.payload_bytes_max);
  offer.set_back_to(content.back_to);
  offer.set_whole(listing.options.replace || content.block_bytes != 0);
  std::string paths;
  paths.reserve(encoded.size());
  for (const Entry& entry : listing.entries) {
    paths.append(entry.name).append(1, '/').append(std::to_string(entry.end)).append(1, '/');
    if (entry.sent_order == 0 || !entry.is_file() || !content.source) continue;
    offer.set_inherited_files(offer.inherited_files() + 1);
    offer.set_inherited_bytes(offer.inherited_bytes() + entry.size);
  }
  if (!listing.options.replace && listing.replacements.empty()) offer.set_paths_tag(tag_of(paths));
  return listing;
}

std::shared_ptr<Manifest> list_content(Offer offer, const Content& content, const Locality& here,
                                       const SigningKey& key) {
  if (const auto rate = offer.bytes_per_second(); rate != 0 && rate < bytes_per_second_min)
    throw FileError("the rate limit must be at least 32 KiB a second");
  const Manifest* version = content.version.get();
  const std::string bytes =
      version != nullptr ? std::string(version->bytes()) : content.source->scan();
  const std::size_t listed = version != nullptr ? version->offer().listing_bytes() : bytes.size();
  Listing listing = describe_content(offer, content, {bytes.data(), listed}, here);
  choose_suffixes(here, offer);
  auto manifest = std::make_shared<Manifest>(std::move(offer), std::move(listing));
  manifest->append(bytes, key);
  return manifest;
}

}  // namespace

std::size_t largest_block(const Locality& here) {
  return std::min(block_bytes_max, here.payload_bytes_max - parcel_overhead - piece_overhead);
}

void describe_listing(Offer& offer, const Listing& listing, std::size_t encoded_bytes) {
  const std::size_t others = listing.children(Entry::top).size() - 1;
  offer.set_label(abridged(listing.entries.front().name, 100) +
                  (others == 0 ? "" : fmt::format(" and {} more", others)));
  offer.set_names_hash(listing.names_hash());
  offer.set_bytes(listing.bytes);
  offer.set_files(listing.files);
  offer.clear_inherited_bytes();
  offer.clear_inherited_files();
  offer.set_blocks(listing.blocks);
  offer.set_block_bytes(static_cast<std::uint32_t>(listing.block_bytes));
  offer.set_listing_bytes(encoded_bytes);
  if (!is_valid(offer)) throw FileError("this is too much for one transfer: send it in parts");
}

Preparation::Preparation(Env& env, Content content, const SendFilesOptions& options,
                         Env::Done on_step)
    : env_(env),
      source_(content.source),
      on_step_(std::move(on_step)),
      key_(sha256(env.random_bytes(secret_bytes))),
      hashes_(env) {
  offer_.set_public_key(key_.public_key().data(), sizeof(PublicKey));
  offer_.set_secret(env_.random_bytes(secret_bytes));
  offer_.set_sender(env_.here.host);
  offer_.set_awaits_commands(options.wait_for_commands);
  offer_.set_discards_changes(options.discard_changes);
  offer_.set_bytes_per_second(options.bytes_per_second);
  const auto listed = std::make_shared<std::shared_ptr<Manifest>>();
  env_.offload([listed, content = std::move(content), offer = offer_, here = env_.here,
                key = key_] { *listed = list_content(offer, content, here, key); },
               lifetime_.guard([this, listed](const Problem& problem) {
                 manifest_ = *listed;
                 if (manifest_) offer_ = manifest_->offer();
                 on_step_(problem);
               }));
}

void Preparation::hash_some() {
  const Listing& listing = manifest_->listing();
  while (source_ && !failed_ && hashing_ < listing.blocks && !hashes_.is_full()) {
    const std::uint64_t first = hashing_;
    const std::uint64_t end = std::min(listing.blocks, first + hash_job_blocks_max);
    for (std::uint64_t bytes = 0; hashing_ < end && bytes < hash_job_bytes;)
      bytes += listing.extent(hashing_++).size;
    const auto found = std::make_shared<std::pair<std::string, std::string>>();
    hashes_.run(
        [found, first, end = hashing_, source = source_, manifest = manifest_] {
          const BlockReader read = source->hash_reader(manifest->listing());
          std::string data;
          for (std::uint64_t block = first; block < end; ++block) {
            if (const std::string_view hash = source->inherited_hash(block); !hash.empty()) {
              found->first += hash;
              found->second += hint_for({});
              continue;
            }
            read(block, data);
            found->first += view_of(sha256(data));
            found->second += hint_for(data);
          }
        },
        [this, found](const Problem& problem) {
          failed_ = failed_ || problem;
          if (!failed_) manifest_->append(found->first, key_, found->second);
          on_step_(problem);
        });
  }
}

}  // namespace canopy::files
