#include "files/commands/inheritance.hpp"

#include "files/exclusion.hpp"

namespace canopy::files {
namespace {

// The receivers have reported by then, so only their memberships may still be on their way.
constexpr Duration previous_tree_patience = std::chrono::seconds(2);

// Leaves out the names for which the catalog shows that there is nothing to inherit.
TreeQuery::Orders trees_to_inherit(const std::vector<Offer>& versions, const Offer& offer,
                                   const Listing& listing, bool withdrawn) {
  Names directories;
  for (const std::size_t top : listing.children(Entry::top))
    if (listing.entries[top].is_directory())
      directories.insert({tag_of(listing.entries[top].name), joint_tag(offer)});
  TreeQuery::Orders wanted;
  for (const std::string& tag : tags_of(offer)) {
    const Offer* before = version_at(versions, tag, offer.order());
    if (before == nullptr || is_withdrawn(*before, tag) != withdrawn ||
        before->content_hash().empty())
      continue;
    if (before->back_to() == before_first_transfer) continue;  // each host has its own tree
    const bool has_same_paths = before->whole() && before->paths_tag() == offer.paths_tag();
    const bool was_replaced = before->whole() && before->paths_tag().empty();
    if (was_replaced || (directories.contains(tag) && !has_same_paths)) wanted[tag] = offer.order();
  }
  return wanted;
}

// Whether this offer is too small to be the whole directory, compared with a name's latest version
// that had its base. If no host has that version, its size is all that is still known of it.
bool seems_partial(const std::vector<Offer>& versions, const Offer& offer, bool only_lost_trees) {
  return std::ranges::any_of(tags_of(offer), [&](const std::string& tag) {
    const Offer* base = version_at(versions, tag, offer.order());
    if (base == nullptr || (only_lost_trees && !base->lacks_base()) || is_withdrawn(*base, tag))
      return false;
    while (base != nullptr && base->lacks_base())
      base = version_at(versions, tag, base->order() - 1);
    return base == nullptr || offer.files() * 2 < base->files() ||
           (offer.files() < base->files() && offer.bytes() < base->bytes() / 2);
  });
}

}  // namespace

Inheritance::Inheritance(Env& env, const Catalog& catalog, const Offer& offer,
                         std::shared_ptr<const Manifest> sent)
    : env_(env),
      sent_(std::move(sent)),
      adds_to_lost_tree_(seems_partial(all_versions(catalog), offer, true)),
      seems_partial_(seems_partial(all_versions(catalog), offer, false)),
      previous_(env, all_versions(catalog),
                trees_to_inherit(all_versions(catalog), offer, sent_->listing(), false),
                previous_tree_patience),
      withdrawn_(env, all_versions(catalog),
                 trees_to_inherit(all_versions(catalog), offer, sent_->listing(), true), {}) {}

bool Inheritance::leaves_withdrawn_files() const {
  Trees trees = withdrawn_.trees();
  if (!trees.empty()) trees.add(sent_, 0, {joint_tag(sent_->offer())});
  return trees.inherits();
}

Inheritance::Result Inheritance::result(const std::shared_ptr<Source>& source,
                                        std::vector<std::string> excluded,
                                        bool has_old_receivers) const {
  Result found{.is_whole = true};
  found.lacks_base =
      previous_.problem() ? seems_partial_ : adds_to_lost_tree_ && previous_.unknown_files() != 0;
  const Problem problem = attempt([&] {
    if (previous_.problem()) throw FileError("no running receiver has the previous version");
    Trees trees = previous_.trees();
    if (trees.empty()) return;
    trees.add(sent_, 0, {joint_tag(sent_->offer())});
    if (found.lacks_base || previous_.unknown_files() > trees.files())
      found.warning =
          "new hosts may lack earlier files, because no running receiver keeps the version that "
          "had them: send the whole directory";
    if (!trees.inherits() && (!trees.has_replacement() || has_old_receivers)) {
      found.is_whole = !trees.has_replacement() && found.warning.empty();
      return;
    }
    if (has_old_receivers) throw FileError("some receivers need an upgrade");
    std::ranges::transform(excluded, excluded.begin(), normalize_pattern);
    trees.exclude(excluded);
    found.content = trees.content(source);
    if (found.content->block_bytes > largest_block(env_.here))
      throw FileError("the previous version was sent with another --limit-payload");
  });
  if (!problem && leaves_withdrawn_files())
    return {false, found.content,
            "new hosts get only the files of this transfer, because the previous version was "
            "withdrawn: to add to an earlier one, activate that first",
            found.lacks_base};
  if (!problem) return found;
  return {.warning = "hosts that lack earlier transfers get only the files of this one, because " +
                     problem.text,
          .lacks_base = found.lacks_base};
}

}  // namespace canopy::files
