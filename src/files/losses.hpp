// What a replacement removes from a host, although it was never sent.
#pragma once

#include "base/crypto.hpp"
#include "files/catalog.hpp"

namespace canopy::files {

// The paths must fit into a report under the lowest --limit-payload.
inline constexpr int lost_paths_max = 50;
inline constexpr std::size_t lost_paths_bytes_max = 2000;

inline void add_loss(Losses& losses, const std::string& path) {
  losses.set_count(losses.count() + 1);
  if (losses.paths_size() < lost_paths_max && losses.ByteSizeLong() < lost_paths_bytes_max)
    losses.add_paths(abridged(path));
}

inline void add_losses(Losses& losses, const Losses& more) {
  const std::uint64_t count = losses.count() + more.count();
  for (const std::string& path : more.paths()) add_loss(losses, path);
  losses.set_count(count);
}

inline void put_losses(ReceiverStatus& status, const Losses& losses) {
  status.lost_count = losses.count();
  status.lost.assign(losses.paths().begin(), losses.paths().end());
}

// Encrypts a LossQuestion and its answer. `announced` is a secret from the named group.
inline std::string loss_secret(const std::string& announced) {
  return std::string(view_of(hmac_sha256(announced, "losses")));
}

}  // namespace canopy::files
