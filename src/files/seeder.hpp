// Serves an installed transfer to other receivers, and the manifests of it and of kept versions.
#pragma once

#include "files/attachment.hpp"
#include "files/storage.hpp"

namespace canopy::files {

class Seeder {
 public:
  // `on_damage` is called when a block cannot be served. Another seeder is then asked.
  Seeder(Env& env, std::shared_ptr<Destination> destination,
         std::shared_ptr<const Manifest> manifest, Env::Done on_damage);

  void tick() { member_.tick(); }

 private:
  bool on_request(const Buffer& payload, const Respond& respond);
  void send_version(const VersionFetch& fetch, const Respond& respond);

  Env& env_;
  const std::shared_ptr<Destination> destination_;
  const std::shared_ptr<const Manifest> manifest_;
  const Env::Done on_damage_;
  Attachment member_;
  Lifetime lifetime_;
};

}  // namespace canopy::files
