#include "files/catalog.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "base/ed25519.hpp"
#include "base/text.hpp"
#include "files/cipher.hpp"

namespace canopy::files {
namespace {

constexpr std::string_view announcement_prefix = "canopy-files 1\n";
constexpr std::uint64_t blocks_max = std::uint64_t{1} << 23;
constexpr std::uint64_t listing_bytes_max = std::uint64_t{256} << 20;
// The best of these is nearer to this peer than to any other in 97 % of rings of 400.
constexpr std::uint32_t suffix_candidates = 16'384;

constexpr std::size_t untagged_offer_bytes_max = 2048;
constexpr std::size_t earlier_of_same_names_max = 64;

bool has_valid_tags(const std::string& tags) {
  return tags.size() % name_tag_bytes == 0 && tags.size() <= tagged_names_max * name_tag_bytes;
}

Offer* find_copy(std::vector<Offer>& sorted, const Offer& offer) {
  const auto found = std::ranges::lower_bound(sorted, offer, is_newer);
  return found != sorted.end() && found->public_key() == offer.public_key() ? &*found : nullptr;
}

using OfferList = google::protobuf::RepeatedPtrField<Offer>;

// A stored catalog may continue a list in a second field, which also has the complete copies of
// large offers. This moves everything to the first field.
std::vector<Offer> join_offers(OfferList& first, const OfferList& more) {
  std::vector<Offer> all(more.begin(), more.end());
  all.insert(all.end(), first.begin(), first.end());
  std::ranges::stable_sort(all, is_newer);
  const auto is_copy = [](const Offer& one, const Offer& next) { return !is_newer(one, next); };
  all.erase(std::unique(all.begin(), all.end(), is_copy), all.end());
  first.Assign(all.begin(), all.end());
  return all;
}

}  // namespace

bool update(Offer& known, const Offer& heard) {
  const std::pair before(known.stage(), known.ByteSizeLong());
  if (known.content_hash().empty()) known.set_content_hash(heard.content_hash());
  if (known.name_tags().empty()) known.set_name_tags(heard.name_tags());
  if (known.tree_tags().empty()) known.set_tree_tags(heard.tree_tags());
  known.set_whole(known.whole() || heard.whole());
  known.set_partial(known.partial() || heard.partial());
  known.set_lacks_base(known.lacks_base() || heard.lacks_base());
  known.set_succeeded(known.succeeded() || heard.succeeded());
  known.set_displaced(known.displaced() || heard.displaced());
  if (heard.stage() > known.stage()) {
    known.set_stage(heard.stage());
    known.set_problem(heard.problem());
  }
  if (!heard.withdrawn_tags().empty()) {
    for (const std::string& tag : tags_of(known))
      if (is_withdrawn(heard, tag) && !is_withdrawn(known, tag))
        *known.mutable_withdrawn_tags() += tag;
  }
  return before != std::pair(known.stage(), known.ByteSizeLong());
}

bool is_valid(const Offer& offer) {
  return offer.public_key().size() == sizeof(PublicKey) && offer.secret().size() == secret_bytes &&
         offer.names_hash().size() == 16 && offer.block_bytes() >= 1024 &&
         offer.block_bytes() <= block_bytes_max && offer.blocks() <= blocks_max &&
         offer.listing_bytes() != 0 && offer.listing_bytes() <= listing_bytes_max &&
         offer.order() < INT64_MAX && Offer::Stage_IsValid(offer.stage()) &&
         has_valid_tags(offer.name_tags()) && has_valid_tags(offer.tree_tags()) &&
         has_valid_tags(offer.withdrawn_tags()) && offer.inherited_files() <= offer.files() &&
         offer.inherited_bytes() <= offer.bytes() &&
         offer.ByteSizeLong() <= untagged_offer_bytes_max + 3 * offer.name_tags().size();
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
          .files = offer.files() - offer.inherited_files(),
          .bytes = offer.bytes() - offer.inherited_bytes(),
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

std::vector<Offer> Catalog::merge(std::span<const Offer> heard) {
  bool has_changed = false;
  for (const Offer& offer : heard) {
    if (!is_valid(offer)) continue;
    if (Offer* old = find_copy(earlier_, offer)) {
      update(*old, offer);
    } else if (Offer* known = find_copy(offers_, offer)) {
      has_changed |= update(*known, offer);
    } else {
      offers_.insert(std::ranges::upper_bound(offers_, offer, is_newer), offer);
      has_changed = true;
    }
  }
  return has_changed ? settle() : std::vector<Offer>();
}

// A transfer that stands stays until each of its names has a newer one that has been delivered.
std::vector<Offer> Catalog::settle() {
  by_id_.clear();
  latest_.clear();
  Names seen;
  std::vector<Offer> replaced;
  const auto is_decided = [this](const std::string& tag) { return latest_.contains(tag); };
  for (Offer& each : std::exchange(offers_, {})) {
    std::vector<std::string> tags = tags_of(each);
    const bool is_old = !seen.insert(joint_tag(each)).second || offers_.size() >= recent_offers_max;
    if (is_decided(joint_tag(each)) || std::ranges::all_of(tags, is_decided) ||
        (is_old && !stands(each))) {
      replaced.push_back(std::move(each));
      continue;
    }
    tags.push_back(joint_tag(each));
    for (const std::string& tag : tags)
      if (was_delivered(each)) latest_.emplace(tag, offers_.size());
    by_id_[transfer_id(each)] = offers_.size();
    offers_.push_back(std::move(each));
  }
  add_earlier(replaced);
  return replaced;
}

void Catalog::add_earlier(std::span<const Offer> heard) {
  const std::size_t before = earlier_.size();
  for (const Offer& offer : heard) {
    if (!is_valid(offer) || !stands(offer) || offer.content_hash().empty() ||
        find_copy(offers_, offer) != nullptr)
      continue;
    if (Offer* known = find_copy(earlier_, offer))
      update(*known, offer);
    else
      earlier_.insert(std::ranges::upper_bound(earlier_, offer, is_newer), offer);
  }
  if (earlier_.size() != before) limit_earlier();
}

// Sending one thing often must displace neither other things nor its own different versions.
void Catalog::limit_earlier() {
  std::map<std::string, std::size_t> newer;  // by names hash, and by content hash
  std::multimap<std::size_t, Offer> by_depth;
  for (Offer& each : std::exchange(earlier_, {})) {
    const bool is_repeat = newer[each.content_hash()]++ != 0;
    const std::size_t depth = newer[each.names_hash() + (is_repeat ? "+" : "")]++;
    if (depth < earlier_of_same_names_max / (is_repeat ? 2 : 1))
      by_depth.emplace(depth, std::move(each));
  }
  for (auto& [depth, each] : by_depth)
    if (earlier_.size() < offers_max) earlier_.push_back(std::move(each));
  std::ranges::sort(earlier_, is_newer);
}

Announcement Catalog::read(std::string_view payload) {
  if (!payload.starts_with(announcement_prefix)) return {};
  auto parsed = parse_as<Announcement>(payload.substr(announcement_prefix.size()));
  if (!parsed || std::cmp_greater(std::max({parsed->offers_size(), parsed->more_offers_size(),
                                            parsed->earlier_size(), parsed->more_earlier_size()}),
                                  offers_max))
    return {};
  merge(join_offers(*parsed->mutable_offers(), parsed->more_offers()));
  std::vector<Offer> earlier = join_offers(*parsed->mutable_earlier(), parsed->more_earlier());
  // What has replaced one of these may no longer be listed.
  if (std::erase_if(offers_, [&](const Offer& each) { return find_copy(earlier, each); }) != 0)
    settle();
  add_earlier(earlier);
  if (parsed->omitted_order() != 0 && !parsed->knows_more())
    parsed->set_dropped_order(parsed->omitted_order());
  // A receiver may have restored an offer that was dropped.
  for (const std::uint64_t order : {std::exchange(dropped_order_, 0), parsed->dropped_order()})
    if (std::ranges::count(offers_, order, &Offer::order) == 0 &&
        std::ranges::count(earlier_, order, &Offer::order) == 0)
      dropped_order_ = std::max(dropped_order_, order);
  return std::move(*parsed);
}

std::vector<Offer> Catalog::trim(std::size_t bytes_max) {
  constexpr std::size_t header_bytes = 64;
  const auto size_of = [](const Offer& offer) { return offer.ByteSizeLong() + 4; };
  std::size_t bytes = header_bytes;
  for (const auto* list : {&offers_, &earlier_})
    for (const Offer& offer : *list) bytes += size_of(offer);
  for (; bytes > bytes_max && !earlier_.empty(); earlier_.pop_back())
    bytes -= size_of(earlier_.back());
  std::vector<Offer> needed;
  while (offers_.size() > (bytes > bytes_max ? 1 : offers_max)) {
    // Without a withdrawal, an older transfer that has the same name would count again.
    const auto is_spare = [this](const Offer& each) {
      const auto is_shared = [&](const std::string& tag) {
        return version_at(offers_, tag, each.order() - 1) != nullptr;
      };
      return !is_needed(each) && (!stands(each) || std::ranges::none_of(tags_of(each), is_shared));
    };
    auto oldest = std::find_if(offers_.rbegin(), offers_.rend() - 1, is_spare);
    if (oldest == offers_.rend() - 1) {
      oldest = offers_.rbegin();
      dropped_order_ = std::max(dropped_order_, needed.emplace_back(*oldest).order());
    }
    bytes -= size_of(*oldest);
    offers_.erase(std::next(oldest).base());
    settle();
  }
  return needed;
}

std::string Catalog::announcement(const std::string& from) const {
  Announcement message;
  message.set_from(from);
  message.set_dropped_order(dropped_order_);
  message.set_without_history(without_history_);
  message.mutable_offers()->Assign(offers_.begin(), offers_.end());
  message.mutable_earlier()->Assign(earlier_.begin(), earlier_.end());
  return std::string(announcement_prefix) + message.SerializeAsString();
}

const Offer* Catalog::find(const std::string& id) const {
  const auto found = by_id_.find(id);
  return found == by_id_.end() ? nullptr : &offers_[found->second];
}

const Offer* Catalog::latest(const std::string& tag) const {
  const auto found = latest_.find(tag);
  return found == latest_.end() ? nullptr : &offers_[found->second];
}

bool Catalog::decides(const Offer& offer, const std::string& tag) const {
  const Offer* other = latest(tag);
  return !is_withdrawn(offer, tag) && (other == nullptr || !is_newer(*other, offer));
}

bool Catalog::is_needed(const Offer& offer) const {
  return !is_ended(offer) &&
         std::ranges::any_of(tags_of(offer), [&](auto& tag) { return decides(offer, tag); });
}

bool Catalog::knows_more_than(const Announcement& heard) const {
  std::map<std::string, const Offer*> listed;
  for (const auto* list : {&heard.offers(), &heard.earlier()})
    for (const Offer& offer : *list) listed[offer.public_key()] = &offer;
  const auto adds_to_it = [&](const Offer& own) {
    const Offer* copy = listed[own.public_key()];
    // A sender that could not read the catalog lists no earlier versions.
    if (copy == nullptr)
      return was_delivered(own) && (heard.earlier().empty() || by_id_.contains(transfer_id(own)));
    return (was_delivered(own) && own.stage() > copy->stage()) ||
           (own.name_tags().size() > name_tag_bytes && copy->name_tags().empty());
  };
  return std::ranges::any_of(offers_, adds_to_it) || std::ranges::any_of(earlier_, adds_to_it);
}

std::vector<Offer> all_versions(const Catalog& catalog) {
  std::vector<Offer> all;
  std::ranges::merge(catalog.offers(), catalog.earlier(), std::back_inserter(all), is_newer);
  return all;
}

bool mentions(const Announcement& announcement, const Offer& offer) {
  const auto is_it = [&](const Offer& each) {
    return each.public_key() == offer.public_key() && each.stage() >= offer.stage();
  };
  return std::any_of(announcement.offers().begin(), announcement.offers().end(), is_it) ||
         std::any_of(announcement.earlier().begin(), announcement.earlier().end(), is_it);
}

}  // namespace canopy::files
