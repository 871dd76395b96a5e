#include "overlay/files/catalog.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "base/ed25519.hpp"
#include "base/text.hpp"
#include "overlay/files/cipher.hpp"

namespace canopy::files {
namespace {

constexpr std::string_view announcement_prefix = "canopy-files 1\n";
constexpr std::uint64_t blocks_max = std::uint64_t{1} << 23;
constexpr std::uint64_t listing_bytes_max = std::uint64_t{256} << 20;
// The best of these is nearer to this peer than to any other in 97 % of rings of 400.
constexpr std::uint32_t suffix_candidates = 16'384;

// Returns whether `known` has changed its stage.
bool update(Offer& known, const Offer& heard) {
  if (known.content_hash().empty()) known.set_content_hash(heard.content_hash());
  if (heard.stage() <= known.stage()) return false;
  known.set_stage(heard.stage());
  known.set_problem(heard.problem());
  return true;
}

}  // namespace

bool is_valid(const Offer& offer) {
  return offer.public_key().size() == sizeof(PublicKey) && offer.secret().size() == secret_bytes &&
         offer.names_hash().size() == 16 && offer.block_bytes() >= 1024 &&
         offer.block_bytes() <= block_bytes_max && offer.blocks() <= blocks_max &&
         offer.listing_bytes() != 0 && offer.listing_bytes() <= listing_bytes_max &&
         offer.order() < INT64_MAX && Offer::Stage_IsValid(offer.stage()) &&
         offer.ByteSizeLong() <= 2048;
}

bool is_sealed(const Offer& offer) {
  return offer.stage() == Offer::SEALED || offer.stage() == Offer::DELIVERED;
}

bool is_ended(const Offer& offer) {
  return offer.stage() == Offer::ABORTED || offer.stage() == Offer::WITHDRAWN;
}

bool is_newer(const Offer& offer, const Offer& other) {
  return offer.order() != other.order() ? offer.order() > other.order()
                                        : offer.public_key() > other.public_key();
}

bool replaces(const Offer& offer, const Offer& other) {
  return offer.names_hash() == other.names_hash() && is_newer(offer, other);
}

std::string transfer_id(const Offer& offer) { return to_hex(offer.public_key().substr(0, 8)); }

FileTransfer describe(const Offer& offer) {
  return {.id = transfer_id(offer),
          .label = offer.label(),
          .sender = offer.sender(),
          .files = offer.files(),
          .bytes = offer.bytes(),
          .sent_at_ms = offer.order(),
          .withdrawn = offer.stage() == Offer::WITHDRAWN};
}

std::uint64_t slowest_progress(const std::vector<ReceiverStatus>& receivers) {
  std::uint64_t least = UINT64_MAX;
  for (const ReceiverStatus& each : receivers)
    if (each.state != TransferState::failed) least = std::min(least, each.done_bytes);
  return least == UINT64_MAX ? 0 : least;
}

TransferState state_from(std::uint32_t number) {
  return number <= static_cast<std::uint32_t>(TransferState::failed)
             ? static_cast<TransferState>(number)
             : TransferState::running;
}

CommandState command_state_from(std::uint32_t number) {
  return number <= static_cast<std::uint32_t>(CommandState::failed)
             ? static_cast<CommandState>(number)
             : CommandState::unknown;
}

std::string version_tag(const Offer& offer) {
  return std::string(view_of(sha256(offer.content_hash())).substr(0, 8));
}

std::string abridged(const std::string& text, std::size_t bytes_max) {
  if (text.size() <= bytes_max) return text;
  const std::size_t kept = (bytes_max - 3) / 2;
  return text.substr(0, kept) + "..." + text.substr(text.size() - kept);
}

Problem check_locality(const Locality& here) {
  if (!is_valid_name(here.group) || here.group.size() > 220)
    return {errc::bad_name, "a group for files needs a name of 1 to 220 bytes"};
  if (here.payload_bytes_max < 4096)
    return {errc::too_large, "files need a --limit-payload of at least 4KiB"};
  return {};
}

std::string status_group(const Locality& here) { return here.group + "._files.status"; }

std::string repair_group(const Locality& here, const Offer& offer) {
  return here.group + "._files." + transfer_id(offer);
}

std::string stream_group(const Locality& here, const Offer& offer) {
  return fmt::format("{}.{}", repair_group(here, offer), offer.stream_suffix());
}

std::string reports_group(const Locality& here, const Offer& offer) {
  return fmt::format("{}.{}", repair_group(here, offer), offer.reports_suffix());
}

void choose_suffixes(const Locality& here, Offer& offer) {
  const std::string prefix = repair_group(here, offer);
  std::vector<std::pair<Id, std::uint32_t>> distances;
  for (std::uint32_t suffix = 0; suffix < suffix_candidates; ++suffix) {
    const Id group = Id::hash_of(fmt::format("{}.{}{}", prefix, suffix, here.creator));
    distances.emplace_back(ring_distance(group, here.peer), suffix);
  }
  std::partial_sort(distances.begin(), distances.begin() + 2, distances.end());
  offer.set_stream_suffix(distances[0].second);
  offer.set_reports_suffix(distances[1].second);
}

std::vector<Offer> Catalog::merge(const Offer& offer) {
  if (!is_valid(offer)) return {};
  if (const auto old = std::ranges::find(earlier_, offer.public_key(), &Offer::public_key);
      old != earlier_.end()) {
    update(*old, offer);
    return {};
  }
  const auto known = std::ranges::find(offers_, transfer_id(offer), transfer_id);
  if (known == offers_.end()) {
    offers_.insert(std::ranges::upper_bound(offers_, offer, is_newer), offer);
  } else if (!update(*known, offer)) {
    return {};
  }
  // A delivered version stays until a newer one has been delivered too.
  std::vector<Offer> dropped;
  for (Offer& each : std::exchange(offers_, {})) {
    const bool obsolete = std::ranges::any_of(offers_, [&](const Offer& newer) {
      return replaces(newer, each) &&
             (newer.stage() == Offer::DELIVERED || each.stage() != Offer::DELIVERED);
    });
    (obsolete ? dropped : offers_).push_back(std::move(each));
  }
  for (const Offer& each : dropped) add_earlier(each);
  if (offers_.size() <= offers_max) return dropped;
  // Failed transfers must not displace those that late receivers need.
  auto oldest = std::find_if(offers_.rbegin(), offers_.rend(),
                             [](const Offer& each) { return each.stage() == Offer::ABORTED; });
  if (oldest == offers_.rend()) {
    oldest = offers_.rbegin();
    note_omitted(oldest->order());
  }
  dropped.push_back(std::move(*oldest));
  offers_.erase(std::next(oldest).base());
  return dropped;
}

void Catalog::add_earlier(const Offer& offer) {
  if (!is_valid(offer) || offer.stage() < Offer::DELIVERED || offer.content_hash().empty() ||
      find(transfer_id(offer)) != nullptr)
    return;
  const auto known = std::ranges::find(earlier_, offer.public_key(), &Offer::public_key);
  if (known != earlier_.end()) return void(update(*known, offer));
  earlier_.insert(std::ranges::upper_bound(earlier_, offer, is_newer), offer);
  if (earlier_.size() <= offers_max) return;
  // Sending one thing often must displace neither other things nor its last different version.
  const auto excess = [this](const Offer& each) {
    return std::pair(std::ranges::count(earlier_, each.content_hash(), &Offer::content_hash),
                     std::ranges::count(earlier_, each.names_hash(), &Offer::names_hash));
  };
  earlier_.erase(
      std::next(std::ranges::max_element(earlier_.rbegin(), earlier_.rend(), {}, excess)).base());
}

Announcement Catalog::read(std::string_view payload) {
  if (!payload.starts_with(announcement_prefix)) return {};
  auto parsed = parse_as<Announcement>(payload.substr(announcement_prefix.size()));
  if (!parsed ||
      std::cmp_greater(std::max(parsed->offers_size(), parsed->earlier_size()), offers_max))
    return {};
  for (const Offer& offer : parsed->offers()) merge(offer);
  for (const Offer& offer : parsed->earlier()) {
    // What has replaced it may have been withdrawn before this process saw it delivered.
    std::erase_if(offers_,
                  [&](const Offer& each) { return each.public_key() == offer.public_key(); });
    add_earlier(offer);
  }
  note_omitted(parsed->omitted_order());
  return std::move(*parsed);
}

std::string Catalog::announcement(const std::string& from, std::size_t bytes_max) const {
  Announcement message;
  message.set_from(from);
  message.set_omitted_order(omitted_order_);
  message.set_without_history(without_history_);
  message.mutable_offers()->Add(offers_.begin(), offers_.end());
  message.mutable_earlier()->Add(earlier_.begin(), earlier_.end());
  while (announcement_prefix.size() + message.ByteSizeLong() > bytes_max) {
    if (!message.earlier().empty()) {
      message.mutable_earlier()->RemoveLast();
      continue;
    }
    auto& offers = *message.mutable_offers();
    const auto failed = std::find_if(offers.rbegin(), offers.rend(), [&](const Offer& each) {
      return each.stage() == Offer::ABORTED && transfer_id(each) != from;
    });
    if (failed == offers.rend())
      message.set_omitted_order(std::max(message.omitted_order(), offers.rbegin()->order()));
    offers.erase(std::next(failed == offers.rend() ? offers.rbegin() : failed).base());
  }
  return std::string(announcement_prefix) + message.SerializeAsString();
}

const Offer* Catalog::find(std::string_view id) const {
  const auto found = std::ranges::find(offers_, id, transfer_id);
  return found == offers_.end() ? nullptr : &*found;
}

bool mentions(const Announcement& announcement, const Offer& offer) {
  const auto is_it = [&](const Offer& each) {
    return each.public_key() == offer.public_key() && each.stage() >= offer.stage();
  };
  return std::any_of(announcement.offers().begin(), announcement.offers().end(), is_it) ||
         std::any_of(announcement.earlier().begin(), announcement.earlier().end(), is_it);
}

}  // namespace canopy::files
