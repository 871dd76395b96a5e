#include "overlay/peer/catalogs/catalog_rules.hpp"

#include <map>

#include "base/text.hpp"
#include "overlay/durable/calls.hpp"
#include "overlay/scribe/common/access.hpp"
#include "overlay/wire/file_messages.hpp"

namespace canopy::peer {
namespace {

struct CatalogSummary {
  // How far each offer has got, by its public key: its stage, the number of withdrawn tags, and
  // whether it has succeeded. A greater tuple is a later one.
  std::map<std::string, std::tuple<int, std::size_t, bool>> progress;
  std::uint64_t newest_order = 0;
  bool without_history = false;
};

CatalogSummary summarize(const CatalogCopy& copy) {
  const auto catalog = files::parse_as<files::Announcement>(
      std::string_view(copy.message().batch()).substr(catalog_content_prefix.size()));
  CatalogSummary summary;
  if (!catalog) return summary;
  summary.without_history = catalog->without_history();
  for (const auto* offers : {&catalog->offers(), &catalog->more_offers(), &catalog->earlier(),
                             &catalog->more_earlier()}) {
    for (const files::Offer& offer : *offers) {
      summary.progress[offer.public_key()] = {offer.stage(), offer.withdrawn_tags().size(),
                                              offer.succeeded()};
      summary.newest_order = std::max(summary.newest_order, offer.order());
    }
  }
  return summary;
}

// Whether `one` has a newer offer than `other`, or has got further with a shared one.
//
// A sender that cannot read the catalog takes its order from its clock alone, which may be behind.
// So in a catalog without history, any offer that the other lacks counts as newer.
bool knows_more(const CatalogSummary& one, const CatalogSummary& other) {
  return one.newest_order > other.newest_order ||
         std::ranges::any_of(one.progress, [&](const auto& offer) {
           const auto shared = other.progress.find(offer.first);
           return shared == other.progress.end() ? one.without_history
                                                 : offer.second > shared->second;
         });
}

}  // namespace

bool is_well_formed(const CatalogCopy& copy) {
  return is_valid_name(copy.name()) && is_valid_name(copy.creator()) &&
         copy.message().publisher().size() == Id::byte_count && is_catalog(copy.message().batch());
}

bool outranks(const CatalogCopy& copy, const CatalogCopy& other) {
  if (copy.message().batch() == other.message().batch()) return false;
  const CatalogSummary ours = summarize(copy);
  const CatalogSummary theirs = summarize(other);
  const auto rank = [](bool is_ahead, const durable::Chunk& message) {
    return std::tuple(is_ahead, message.time(), std::string_view(message.batch()));
  };
  return rank(knows_more(ours, theirs), copy.message()) >
         rank(knows_more(theirs, ours), other.message());
}

Validity validity_of(const CatalogCopy& copy, const wire::GroupState& group) {
  if (copy.life() != group.life)
    return copy.life() < group.life ? Validity::revoked : Validity::unknown;
  // The mark names the latest access list under which the copy was valid, and is 0 without one.
  const std::uint64_t mark = copy.access_mark();
  const wire::AccessRef& list = group.access;
  if (!list) return mark == 0 ? Validity::valid : Validity::unknown;
  if (mark == 0) {
    const Id publisher = durable::first_id(copy.message()).publisher;
    return scribe::grants(list->publish, publisher) ? Validity::valid : Validity::revoked;
  }
  const bool descends = mark == list->mark || std::ranges::count(list->ancestors, mark) != 0;
  return descends ? Validity::valid : Validity::unknown;
}

}  // namespace canopy::peer
