// The latest transfers of a group, and the names of their companion groups.
//
// Each announcement carries the whole catalog, so the group's last message tells a late receiver
// all that it needs, and only those who may publish to the group can add to it. No I/O.
#pragma once

#include <algorithm>

#include "overlay/files/env.hpp"
#include "overlay/wire/file_messages.hpp"

namespace canopy::files {

inline constexpr std::size_t offers_max = 32;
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
  // Ignores an invalid offer. Returns the offers that have had to give way.
  std::vector<Offer> merge(const Offer& offer);
  // Merges an announcement and returns it. Any other payload counts as an empty one.
  Announcement read(std::string_view payload);
  // Leaves out the oldest offers if they do not fit.
  std::string announcement(const std::string& from, std::size_t bytes_max) const;

  const std::vector<Offer>& offers() const noexcept { return offers_; }  // newest first
  const Offer* find(std::string_view id) const;
  // Up to 32 delivered versions that have been replaced, newest first. Hosts may still keep them.
  const std::vector<Offer>& earlier() const noexcept { return earlier_; }
  // Adds to them an offer that is not among the latest.
  void add_earlier(const Offer& offer);
  // Whether offers have had to give way for lack of room.
  bool is_full() const noexcept { return offers_.size() == offers_max || omitted_order_ != 0; }

  // These make announcements say that late receivers do not get every transfer.
  void note_omitted(std::uint64_t order) { omitted_order_ = std::max(omitted_order_, order); }
  void note_unknown_history() { without_history_ = true; }

 private:
  std::vector<Offer> offers_;
  std::vector<Offer> earlier_;
  std::uint64_t omitted_order_ = 0;
  bool without_history_ = false;
};

// Whether the announcement has this offer anywhere, at its stage or a later one.
bool mentions(const Announcement& announcement, const Offer& offer);

}  // namespace canopy::files
