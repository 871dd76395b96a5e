#include "files/seeder.hpp"

#include "files/catalog.hpp"
#include "files/parcels.hpp"
#include "files/pipeline.hpp"

namespace canopy::files {

Seeder::Seeder(Env& env, std::shared_ptr<Destination> destination,
               std::shared_ptr<const Manifest> manifest, Env::Done on_damage)
    : env_(env),
      destination_(std::move(destination)),
      manifest_(std::move(manifest)),
      on_damage_(std::move(on_damage)),
      member_(env, Interest{repair_group(env.here, manifest_->offer()),
                            std::bind_front(&Seeder::on_request, this), fetches_per_seeder}) {}

bool Seeder::on_request(const Buffer& payload, const Respond& respond) {
  if (!respond) return false;
  const auto fetch = decrypt_as<Fetch>(manifest_->offer().secret(), payload);
  if (!fetch) {
    const auto version = decrypt_as<VersionFetch>(version_secret(manifest_->offer()), payload);
    if (version) send_version(*version, respond);
    return version.has_value();
  }
  Parcel outline = outline_for(env_.here, *fetch, *manifest_);
  outline.set_sealed(true);
  const auto make = [outline, destination = destination_, manifest = manifest_,
                     nonce = env_.random_bytes(nonce_bytes)] {
    return pack(outline, destination->reader(*manifest, false), manifest->offer().secret(), nonce);
  };
  respond_from_pool(env_, respond, make, lifetime_.guard([this](const Problem& problem) {
    if (problem) on_damage_(problem);
  }));
  return true;
}

void Seeder::send_version(const VersionFetch& fetch, const Respond& respond) {
  const auto make = [fetch, destination = destination_, manifest = manifest_,
                     size = ParcelRoom(env_.here).bytes_max(),
                     nonce = env_.random_bytes(nonce_bytes)] {
    Piece piece;
    piece.set_data(fetch.content_hash() == manifest->content_hash()
                       ? std::string(manifest->bytes().substr(fetch.offset(), size))
                       : destination->kept_manifest(fetch.content_hash(), fetch.offset(), size));
    return encrypt(version_secret(manifest->offer()), nonce, piece);
  };
  respond_from_pool(env_, respond, make, [](const Problem&) {});
}

}  // namespace canopy::files
