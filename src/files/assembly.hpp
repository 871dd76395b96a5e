// Collects the pages and blocks of one transfer, from parcels and from the receiver's own disk. It
// stores only blocks that match the signed manifest. The pool decrypts, verifies and writes them.
#pragma once

#include <atomic>
#include <map>

#include "files/pipeline.hpp"
#include "files/storage.hpp"

namespace canopy::files {

class Assembly {
 public:
  // Gets a parcel's sequence numbers, or null if it was unreadable.
  using OnParcel = std::function<void(const Parcel* parcel)>;
  // Called after each step. A problem with errc::protocol is a corrupt piece, which can be fetched
  // again. Any other ends the transfer.
  using OnStep = Env::Done;

  Assembly(Env& env, const Offer& offer, OnStep on_step);
  ~Assembly() { detach(); }
  Assembly(const Assembly&) = delete;
  Assembly& operator=(const Assembly&) = delete;

  // Messages are completed in the order in which they were taken.
  void take(Buffer message, OnParcel done);
  // The staging must be prepared. Until then, and until its hash is known, a block waits in memory.
  void attach(std::shared_ptr<Staging> staging);
  // Searches the disk a little further.
  void check_some();
  // Keeps only the manifest and the counts.
  void detach();

  const std::shared_ptr<Manifest>& manifest() const noexcept { return manifest_; }
  // Below this block, lacks() is known.
  std::uint64_t checked() const noexcept { return checked_; }
  bool lacks(std::uint64_t block) const { return !tally_->have[block]; }
  bool checked_all() const noexcept { return staging_ && checked_ == tally_->have.size(); }
  bool has_all() const noexcept { return checked_all() && bytes() == manifest_->listing().bytes; }
  // Whether it has all, and nothing is using the staging.
  bool is_finished() const noexcept { return has_all() && parcels_.is_idle() && !may_have_lost_; }
  bool is_idle() const noexcept { return parcels_.is_idle() && checks_.is_idle(); }
  std::uint64_t bytes() const noexcept { return tally_->bytes; }
  std::uint64_t received_bytes() const noexcept { return received_bytes_; }

 private:
  // What the pool's jobs share with this object.
  struct Tally {
    std::vector<std::atomic<bool>> have;
    std::atomic<std::uint64_t> bytes = 0;
  };
  struct Store {
    void mark(std::uint64_t block) const;
    // Returns a block that is corrupt, if any.
    std::optional<std::uint64_t> put(std::vector<Block> blocks) const;

    std::shared_ptr<const Manifest> manifest;
    std::shared_ptr<Staging> staging;
    std::shared_ptr<Tally> tally;
  };
  struct Arrival {
    void unpack(const Store& store);

    Buffer message;
    std::optional<Parcel> rest = {};  // with the blocks that could not be verified yet
    std::optional<std::uint64_t> corrupt = {};
    std::uint64_t bytes = 0;
  };

  void start_batch();
  void finish(Arrival& arrival);
  void store_early_blocks();
  void end_step(const Problem& problem);

  Env& env_;
  const OnStep on_step_;
  const std::shared_ptr<Manifest> manifest_;
  std::shared_ptr<Staging> staging_;
  std::shared_ptr<Tally> tally_ = std::make_shared<Tally>();
  std::vector<Arrival> batch_;
  std::vector<OnParcel> batch_handlers_;
  std::size_t batch_bytes_ = 0;
  std::map<std::uint64_t, std::string> early_;
  std::size_t early_bytes_ = 0;
  std::uint64_t checking_ = 0;  // the end of the started searches
  std::uint64_t checked_ = 0;
  std::uint64_t received_bytes_ = 0;
  bool may_have_lost_ = false;
  Pipeline parcels_;
  Pipeline checks_;
  Lifetime lifetime_;
};

}  // namespace canopy::files
