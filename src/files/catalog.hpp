// The histories of a group's names, and the names of their transfers' companion groups.
//
// Each announcement carries the whole catalog, so the group's last message tells a late receiver
// all that it needs, and only those who may publish to the group can add to it. No I/O.
#pragma once

#include <algorithm>

#include "files/env.hpp"
#include "files/history.hpp"

namespace canopy::files {

inline constexpr std::size_t offers_max = 1000;
// An unfinished transfer is forgotten after this many newer ones.
inline constexpr std::size_t recent_offers_max = 32;
inline constexpr std::size_t block_bytes_max = std::size_t{512} << 10;

// Whether its fields are well-formed and within the limits.
bool is_valid(const Offer& offer);
bool is_sealed(const Offer& offer);
// Whether it has been aborted or withdrawn, so that nobody fetches it.
bool is_ended(const Offer& offer);
bool is_newer(const Offer& offer, const Offer& other);
// Whether it is a newer version of the same top-level names.
bool replaces(const Offer& offer, const Offer& other);
std::string transfer_id(const Offer& offer);
// Adds what another copy of the same offer knows. Returns whether that was anything.
bool update(Offer& known, const Offer& heard);
// Its files and bytes are those that were sent, without the inherited ones.
FileTransfer describe(const Offer& offer);
// The bytes of the slowest receiver that has not failed, or 0.
std::uint64_t slowest_progress(const std::vector<ReceiverStatus>& receivers);
// A state of a later version counts as running.
TransferState state_from(std::uint32_t number);
CommandState command_state_from(std::uint32_t number);
// Names a version in an inventory, which anyone can read.
std::string version_tag(const Offer& offer);
// Cuts the middle out of a text that is too long for a message.
std::string abridged(const std::string& text, std::size_t bytes_max = 400);

// Why the group or the peer cannot carry files, if so.
Problem check_locality(const Locality& here);
std::string status_group(const Locality& here);
std::string repair_group(const Locality& here, const Offer& offer);
std::string stream_group(const Locality& here, const Offer& offer);
std::string reports_group(const Locality& here, const Offer& offer);
// Chooses suffixes that very likely make this peer the root of the stream and the reports.
void choose_suffixes(const Locality& here, Offer& offer);

class Catalog {
 public:
  // Ignores invalid offers. Returns those that are no longer among offers().
  std::vector<Offer> merge(std::span<const Offer> heard);
  std::vector<Offer> merge(const Offer& offer) { return merge({&offer, 1}); }
  // Merges an announcement, and returns it with all its offers in `offers` and `earlier`. Any other
  // payload counts as an empty one.
  Announcement read(std::string_view payload);
  // Makes it fit an announcement. Returns the offers that hosts still needed, which go last.
  std::vector<Offer> trim(std::size_t bytes_max);
  std::string announcement(const std::string& from) const;

  // Newest first: the latest delivered transfer of each name, and those that have come since.
  const std::vector<Offer>& offers() const noexcept { return offers_; }
  const Offer* find(const std::string& id) const;
  // The rest of the histories, newest first. Hosts may still keep these versions.
  const std::vector<Offer>& earlier() const noexcept { return earlier_; }
  // Adds to them the offers that are not among the latest.
  void add_earlier(std::span<const Offer> heard);

  // A name's latest delivered transfer, or null.
  const Offer* latest(const std::string& tag) const;
  // Whether the name has neither been withdrawn from the offer, nor has a newer delivered one.
  bool decides(const Offer& offer, const std::string& tag) const;
  // Whether a host needs it to be current.
  bool is_needed(const Offer& offer) const;
  // Whether an announcement lacks any delivered transfer, or what is known of its names.
  bool knows_more_than(const Announcement& heard) const;

  // Of the newest offer that was dropped although hosts needed it, or 0.
  std::uint64_t dropped_order() const noexcept { return dropped_order_; }
  // Makes announcements say that late receivers do not get every transfer.
  void note_unknown_history() { without_history_ = true; }

 private:
  std::vector<Offer> settle();
  void limit_earlier();

  std::vector<Offer> offers_;
  std::vector<Offer> earlier_;
  // Both hold indices of `offers_`.
  std::map<std::string, std::size_t> by_id_;
  std::map<std::string, std::size_t> latest_;  // by tag
  std::uint64_t dropped_order_ = 0;
  bool without_history_ = false;
};

// The catalog's offers and earlier versions, newest first.
std::vector<Offer> all_versions(const Catalog& catalog);
// Whether the announcement has this offer anywhere, at its stage or a later one.
bool mentions(const Announcement& announcement, const Offer& offer);

}  // namespace canopy::files
