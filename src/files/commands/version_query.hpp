// Fetches the manifest of a version from a host that has or keeps it. The content hash in the
// catalog proves that it is the sender's.
#pragma once

#include "files/catalog.hpp"
#include "files/hung_seeders.hpp"
#include "files/manifest.hpp"

namespace canopy::files {

class VersionQuery {
 public:
  // Gives up after `patience` without progress.
  VersionQuery(Env& env, std::span<const Offer> versions, Offer wanted, Duration patience);

  void tick();
  // Nothing until it has ended.
  const std::optional<Problem>& result() const noexcept { return result_; }
  const std::shared_ptr<const Manifest>& manifest() const noexcept { return manifest_; }

 private:
  void ask();
  void on_piece(const std::optional<Piece>& piece);

  Env& env_;
  const Offer wanted_;
  const Duration patience_;
  std::vector<Offer> held_;  // versions that share a name with it, whose seeders are asked in turn
  std::size_t failures_ = 0;
  std::string bytes_;
  MonoTime ask_at_{};
  MonoTime gives_up_at_;
  std::uint64_t step_ = 0;  // replies to earlier steps are ignored
  int requests_ = 0;        // of this step
  std::optional<Problem> result_;
  std::shared_ptr<const Manifest> manifest_;
  HungSeeders hung_{env_};
  Lifetime lifetime_;
};

}  // namespace canopy::files
