// The disks of a sender and a receiver, as the protocol sees them. Every function may throw
// FileError. Those marked as slow are called through Env::offload.
#pragma once

#include <functional>
#include <memory>

#include "overlay/files/manifest.hpp"

namespace canopy::files {

using BlockReader = std::function<std::string(std::uint64_t block)>;

class Source {
 public:
  virtual ~Source() = default;

  // Slow. Returns the encoded listing.
  virtual std::string scan() = 0;
  // Throws if the file has changed since scan().
  virtual std::string read(const Listing& listing, std::uint64_t block) = 0;
  // Slow, and may run beside read(). Throws if any file has changed since scan().
  virtual void confirm_unchanged(const Listing& listing) const = 0;
};

// The incomplete copy of one transfer. It outlasts the process, and a later transfer of the same
// names continues from it.
class Staging {
 public:
  virtual ~Staging() = default;

  // Slow. Checks that the transfer can be installed, and finds what is there already.
  virtual void prepare() = 0;
  // Looks on the disk for the hashed blocks from `checked` on, and advances it. It calls `found`
  // for those that need not be written. Returns true if it has paused with more to do.
  virtual bool check(std::uint64_t& checked, const std::function<void(std::uint64_t)>& found) = 0;
  virtual void write(std::uint64_t block, std::string_view data) = 0;
  // Slow, and may run beside write(). Does some of the syncing ahead of install().
  virtual void write_back() const {}
  // Slow. Syncs the files, gives them their names, and stores the receipt.
  virtual void install(const Receipt& receipt) = 0;
  // Slow. Frees the space.
  virtual void discard() = 0;
};

class Destination {
 public:
  virtual ~Destination() = default;

  // Tells apart the receivers of one peer, and is the same after a restart.
  virtual std::string identity() const = 0;
  // `skipped` has top-level names that newer transfers have installed, which are left alone.
  virtual std::shared_ptr<Staging> stage(std::shared_ptr<const Manifest> manifest,
                                         const Names& skipped) = 0;
  // That of an installation which was interrupted has the stage SEALED.
  virtual std::vector<Receipt> receipts() = 0;
  virtual void forget(const Offer& offer) = 0;
  // The ids of the transfers for which the application still has work. They outlast the process.
  virtual Names pending() = 0;
  virtual void set_pending(const std::string& id, bool is_pending) = 0;
  // Whether all entries still exist, with their sizes.
  virtual bool holds(const Listing& listing, const Names& skipped) = 0;
  // Reads installed files. The caller verifies the bytes.
  virtual BlockReader reader(const Listing& listing) = 0;
};

}  // namespace canopy::files
