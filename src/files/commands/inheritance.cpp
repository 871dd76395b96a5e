#include "files/commands/inheritance.hpp"

#include "files/exclusion.hpp"

namespace canopy::files {
namespace {

// The receivers have reported by then, so only their memberships may still be on their way.
constexpr Duration previous_tree_patience = std::chrono::seconds(2);

}  // namespace

// It leaves out the names for which the catalog shows that there is nothing to inherit.
Inheritance::Inheritance(Env& env, const Catalog& catalog, const Offer& offer,
                         std::shared_ptr<const Manifest> sent)
    : env_(env), sent_(std::move(sent)) {
  const Listing& listing = sent_->listing();
  Names directories;
  for (const std::size_t top : listing.children(Entry::top))
    if (listing.entries[top].is_directory())
      directories.insert({tag_of(listing.entries[top].name), joint_tag(offer)});
  std::vector<Offer> versions = all_versions(catalog);
  TreeQuery::Orders wanted;
  for (const std::string& tag : tags_of(offer)) {
    const Offer* before = version_at(versions, tag, offer.order());
    if (before == nullptr || before->content_hash().empty()) continue;
    if (before->back_to() == before_first_transfer) continue;  // each host has its own tree
    const bool has_same_paths = before->whole() && before->paths_tag() == offer.paths_tag();
    const bool was_replaced = before->whole() && before->paths_tag().empty();
    const bool may_have_more = directories.contains(tag) && !has_same_paths;
    if (is_withdrawn(*before, tag)) {
      if (may_have_more) follows_withdrawal_ = true;
    } else if (was_replaced || may_have_more) {
      wanted[tag] = offer.order();
      if (directories.contains(tag)) needs_previous_ = true;
    }
  }
  previous_.emplace(env, std::move(versions), wanted, previous_tree_patience);
}

Inheritance::Result Inheritance::result(const std::shared_ptr<Source>& source,
                                        std::vector<std::string> excluded) const {
  const Offer* newest = previous_->newest();
  const bool lacks_base =
      newest != nullptr && newest->lacks_base() && previous_->unknown_files() != 0;
  if ((previous_->problem() && needs_previous_) || lacks_base)
    throw FileError(
        "no running receiver has the previous version, to which a plain send adds: start one that "
        "has it. If this is the whole directory, send it with --replace, or withdraw the name "
        "first");
  Result found{.is_whole = true};
  if (follows_withdrawal_)
    found.warning =
        "the previous version was withdrawn, so new hosts get only the files of this transfer";
  Trees trees = previous_->trees();
  if (trees.empty()) return found;
  trees.add(sent_, 0, {joint_tag(sent_->offer())});
  if (previous_->unknown_files() > trees.files()) {
    found.is_whole = false;
    found.warning =
        "new hosts may lack earlier files, because no running receiver keeps the version that had "
        "them: send the whole directory";
  }
  if (!trees.inherits() && !trees.has_replacement()) return found;
  std::ranges::transform(excluded, excluded.begin(), normalize_pattern);
  trees.exclude(excluded);
  found.content = trees.content(source);
  if (found.content->block_bytes > largest_block(env_.here))
    throw FileError(
        "the previous version was sent with another --limit-payload: withdraw it first");
  return found;
}

}  // namespace canopy::files
