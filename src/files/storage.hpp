// The disks of a sender and a receiver, as the protocol sees them. Every function may throw
// FileError. Those marked as slow are called through Env::offload, and those marked as parallel
// through Env::parallel.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <span>

#include "files/env.hpp"
#include "files/manifest.hpp"

namespace canopy::files {

// Fills `data`, whose memory it reuses. For one thread, and not to be kept.
using BlockReader = std::function<void(std::uint64_t block, std::string& data)>;

struct Block {
  std::uint64_t index = 0;
  std::string_view data;
};

class Source {
 public:
  virtual ~Source() = default;

  // Slow. Returns the encoded listing.
  virtual std::string scan() = 0;
  // Parallel. The reader throws if its file has changed since scan().
  virtual BlockReader reader(const Listing& listing) const = 0;
  // Parallel. Not empty for a block that only the receivers have.
  virtual std::string_view inherited_hash(std::uint64_t /*block*/) const { return {}; }
  // The same for hashing. It may leave a change to be found by reader() or confirm_unchanged().
  virtual BlockReader hash_reader(const Listing& listing) const { return reader(listing); }
  // Slow. Throws if any file has changed since scan().
  virtual void confirm_unchanged(const Listing& listing) const = 0;
};

struct InstallOutcome {
  std::vector<std::string> warnings = {};
  std::vector<std::string> added = {};  // the host's entries that a replacement has left in place
  Losses losses = {};                   // those that --discard-changes has given up
  bool may_differ = false;              // some have the places of sent ones
};

// The incomplete copy of one transfer. It outlasts the process, and a later transfer of the same
// names continues from it.
class Staging {
 public:
  using Found = std::function<void(std::uint64_t block)>;

  virtual ~Staging() = default;

  // Slow. Checks that the transfer can be installed, and finds what is there already. An earlier
  // staging of the same names stops working.
  virtual void prepare() = 0;
  // Parallel. Looks on the disk for these hashed blocks, and calls `found` for those that need not
  // be written.
  virtual void check(std::uint64_t first, std::uint64_t end, const Found& found) = 0;
  // Parallel. The blocks have been verified.
  virtual void write(std::span<const Block> blocks) = 0;
  // Blocks that were found, but have changed on the disk since. Not beside parallel calls.
  virtual std::vector<std::uint64_t> take_lost() { return {}; }
  // Makes parallel calls end soon.
  virtual void cancel() noexcept {}
  // Slow. Does some of the syncing ahead of install().
  virtual void write_back() const {}
  // Slow, and not beside parallel calls. Syncs the files, gives them their names, and stores the
  // receipt, to which it adds the manifest's pages. A failure leaves the earlier version. The
  // receipt's offer says whether to discard the host's changes.
  virtual InstallOutcome install(const Receipt& receipt) = 0;
  // Slow. Frees the space.
  virtual void discard() = 0;
};

struct StagingRequest {
  std::shared_ptr<const Manifest> manifest;
  Names skipped = {};      // top-level names that newer transfers have installed
  bool is_repair = false;  // it only adds the entries of this transfer that are missing
  std::vector<std::shared_ptr<const Manifest>> installed = {};  // may have some of the blocks
  // The names whose directories are swapped, each with the patterns that it leaves alone. The other
  // names are merged.
  std::map<std::string, std::vector<std::string>> replaced = {};
  // By name, the tree that was last installed here.
  std::map<std::string, std::shared_ptr<const Manifest>> previous = {};
  // Empty, or by entry: it stays as it is, like all below it. None is below a replaced name.
  std::vector<bool> untouched = {};

  bool is_untouched(std::size_t entry) const { return !untouched.empty() && untouched[entry]; }
};

// Says which partial files are of no more use. Both sets hold values of Offer::names_hash.
struct SweepRequest {
  Names listed = {};
  Names withdrawn = {};
  bool lists_all = false;  // what is not listed has left the catalog, which was not merely lost
  bool is_last = false;    // the receiver ends, so nothing can be left for later
  // The tags of names that were withdrawn and then deleted here. Nothing of them need stay.
  Names gone = {};
  std::optional<Names> present = {};  // the tags of the names whose versions stay kept
};

// How the installed entries differ from a transfer's trees.
struct Differences {
  std::string text = {};  // empty if they do not
  bool lacks_entries = false;
  bool is_repairable = false;  // it lacks a whole name, or entries that are not inherited
};

class Destination {
 public:
  // Sets of names that outlast the process.
  enum class Marks : std::uint8_t {
    pending,    // the ids of transfers whose command has not succeeded
    withdrawn,  // those of installed transfers that were withdrawn
    group,      // what is known of the group
    succeeded,  // the content hashes, in hexadecimal, of versions whose command has succeeded
  };

  virtual ~Destination() = default;

  // Tells receivers apart, and is the same after a restart.
  virtual std::string identity() const = 0;
  // Slow. Throws if another receiver has taken the directory.
  virtual void confirm_sole_use() {}
  virtual std::shared_ptr<Staging> stage(const StagingRequest& request) = 0;
  // That of an installation which was interrupted has the stage SEALED.
  virtual std::vector<Receipt> receipts() = 0;
  virtual void forget(const Offer& offer) = 0;
  virtual Names marks(Marks kind) = 0;
  virtual void set_mark(Marks kind, const std::string& name, bool is_set) = 0;
  // Slow. Removes abandoned partial files, and versions that are no longer kept. Returns warnings.
  virtual std::vector<std::string> sweep(const SweepRequest& /*request*/) { return {}; }

  virtual bool has(const std::string& name) = 0;
  // Parallel. Compares the names, sizes and link targets of the checked entries, and the contents
  // of those that have differed before. A thorough comparison also covers all file modes.
  virtual Differences compare(const Manifest& manifest, const Names& skipped, bool is_thorough) = 0;
  // Parallel. The reader throws unless it finds the block intact. It reads a kept copy if there is
  // one, unless `installed_only`.
  virtual BlockReader reader(const Manifest& manifest, bool installed_only) = 0;

  // The offers of the kept versions, with their content hashes.
  virtual std::vector<Offer> kept() = 0;
  // Slow. Keeps an installed version, if the options ask for that and it is not yet kept.
  virtual void keep(const Offer& /*offer*/, const Manifest& /*manifest*/) {}
  // Parallel. Returns a part of a kept version's manifest.
  virtual std::string kept_manifest(const std::string& content_hash, std::uint64_t offset,
                                    std::size_t size) = 0;
};

// For an activation of what the host had before the first transfer.
[[noreturn]] inline void throw_no_original(const std::string& name, const char* advice = "") {
  throw FileError("this host cannot go back to '" + name + "' as it was before the first transfer" +
                  advice);
}

// For a block that differs from its hash.
[[noreturn]] inline void throw_corrupt(const Listing& listing, std::uint64_t block) {
  throw FileError("'" + listing.path(listing.extent(block).entry) +
                  "' has changed or is corrupt: a block differs from its checksum");
}

}  // namespace canopy::files
