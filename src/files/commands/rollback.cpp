#include "files/commands/rollback.hpp"

#include <fmt/format.h>

namespace canopy::files {
namespace {

using NameTags = std::vector<std::string>;

// Withdrawn versions are passed over, unless the order is their own.
const Offer* restorable_at(const std::vector<Offer>& versions, const std::string& tag,
                           std::uint64_t order) {
  const auto found = std::ranges::find_if(versions, [&](const Offer& each) {
    return each.order() <= order && stands(each) && has_tag(each, tag) &&
           !each.content_hash().empty() && (each.order() == order || !is_withdrawn(each, tag));
  });
  return found == versions.end() ? nullptr : &*found;
}

// A name that did not exist then is left out.
Rollback rollback_to(const std::vector<Offer>& versions, const NameTags& tags,
                     std::uint64_t order) {
  Rollback rollback{{}, order, {}};
  for (const std::string& tag : tags) {
    const Offer* version = order == before_first_transfer ? version_at(versions, tag)
                                                          : restorable_at(versions, tag, order);
    if (version == nullptr) continue;
    if (is_newer(*version, rollback.version)) rollback.version = *version;
    // Of several transfers of one tree, hosts keep only the latest.
    const auto kept = std::ranges::find_if(versions, [&](const Offer& each) {
      return &each == version || (version->whole() && each.whole() && was_delivered(each) &&
                                  is_same_tree(each, *version, tag));
    });
    // A second attempt must not take the first for a version whose excludes it has to respect.
    const Offer* installed = version_at(versions, tag);
    const bool is_repeated = installed->back_to() == order && was_delivered(*installed);
    rollback.trees[tag] = is_repeated ? installed->order() : kept->order();
  }
  if (rollback.trees.empty()) throw FileError("the group no longer lists that version");
  return rollback;
}

// The latest order at which one of these names had another tree than it has now. If there is
// none, the order before a replacement first met entries of the hosts' own, or 0.
std::uint64_t order_before(const std::vector<Offer>& versions, const NameTags& tags) {
  const Offer* first = nullptr;
  std::uint64_t before_loss = 0;
  for (const Offer& each : versions) {
    const auto is_its = [&](const std::string& tag) { return stands(each) && has_tag(each, tag); };
    const auto is_live = [&](auto& tag) { return is_its(tag) && !is_withdrawn(each, tag); };
    const auto differs = [&](const std::string& tag) {
      const Offer* then = restorable_at(versions, tag, each.order());
      return then != nullptr && !is_same_tree(*then, *version_at(versions, tag), tag);
    };
    if (first != nullptr && first->displaced() && std::ranges::any_of(tags, is_live))
      before_loss = each.order();
    if (std::ranges::any_of(tags, is_its)) first = &each;
    if (std::ranges::any_of(tags, is_live) && std::ranges::any_of(tags, differs))
      return each.back_to() == before_first_transfer ? before_first_transfer : each.order();
  }
  return first != nullptr && first->displaced() ? before_first_transfer : before_loss;
}

}  // namespace

Rollback choose_rollback(const std::vector<Offer>& versions, const std::string& wanted) {
  if (const auto named = std::ranges::find(versions, wanted, transfer_id);
      named != versions.end()) {
    if (named->content_hash().empty() || !stands(*named))
      throw FileError(fmt::format(
          "transfer {} has reached no host, or the group does not know its contents", wanted));
    const bool is_original = named->back_to() == before_first_transfer;
    return rollback_to(versions, tags_of(*named), is_original ? named->back_to() : named->order());
  }
  const std::string tag = tag_of(wanted);
  const auto latest = std::ranges::find_if(versions, [&](const Offer& each) {
    return wanted.empty() || has_tag(each, tag) || each.label() == wanted;
  });
  if (latest == versions.end())
    throw FileError(wanted.empty() ? "the group lists no transfer"
                                   : fmt::format("the group lists no transfer with the id or name "
                                                 "'{}': see `canopy file status`",
                                                 wanted));
  const NameTags tags = has_tag(*latest, tag) ? NameTags{tag} : tags_of(*latest);
  if (latest->back_to() != 0 && !latest->succeeded() && latest->stage() != Offer::WITHDRAWN)
    return rollback_to(versions, tags, latest->back_to());

  const std::string& label = wanted.empty() ? latest->label() : wanted;
  const std::uint64_t order = order_before(versions, tags);
  // After a failed transfer, one user wants the installed version and another the one before it.
  for (const std::string& each : tags) {
    const Offer* installed = version_at(versions, each);
    if (installed == nullptr || stands(*latest) || latest->stage() == Offer::WITHDRAWN) continue;
    const Offer* before = version_at(versions, each, order);
    throw FileError(fmt::format(
        "the latest transfer of '{}' has not been delivered, so give a version: {} was the last "
        "to be installed{}",
        label, transfer_id(*installed),
        before != nullptr ? fmt::format(", and {} came before it", transfer_id(*before)) : ""));
  }
  if (order == 0) throw FileError(fmt::format("the group lists no earlier version of '{}'", label));
  return rollback_to(versions, tags, order);
}

}  // namespace canopy::files
