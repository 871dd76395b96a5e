#include "files/installed_trees.hpp"

#include <fmt/format.h>

#include "files/catalog.hpp"

namespace canopy::files {
namespace {

// Marks the inherited entries below `top` that the host has had, or cannot get.
void mark_untouched(InstallPlan& plan, std::size_t top, std::uint64_t had_order,
                    const InstallTerms& terms) {
  const auto& entries = plan.request.manifest->listing().entries;
  for (std::size_t i = top + 1; i < entries[top].end; ++i) {
    const Entry& entry = entries[i];
    if (entry.sent_order == 0 || (entry.sent_order > had_order && !terms.only_sent)) continue;
    plan.request.untouched.resize(entries.size());
    plan.request.untouched[i] = true;
    plan.bytes -= entry.size;
  }
}

}  // namespace

void InstalledTrees::add(const std::shared_ptr<const Manifest>& manifest, const Receipt& receipt) {
  const Names skipped(receipt.skipped().begin(), receipt.skipped().end());
  int index = -1;
  for (const std::string& name : manifest->listing().names()) {
    ++index;
    if (skipped.contains(name)) {
      if (std::count(receipt.outdated().begin(), receipt.outdated().end(), name) == 0) continue;
      // Until a restart, the older tree itself is still known.
      try_emplace(name, InstalledTree{.manifest = manifest, .is_outdated = true});
      continue;
    }
    InstalledTree& tree = (*this)[name];
    if (tree.manifest && is_newer(tree.manifest->offer(), manifest->offer())) continue;
    const bool is_short = index < receipt.whole_orders_size();
    tree = {manifest, is_short ? receipt.whole_orders(index) : manifest->offer().order()};
  }
}

InstallPlan InstalledTrees::plan(const std::shared_ptr<const Manifest>& manifest,
                                 const InstallTerms& terms) const {
  const Listing& listing = manifest->listing();
  InstallPlan plan{{manifest, terms.skipped}, {}, listing.bytes};
  plan.receipt.mutable_skipped()->Add(terms.skipped.begin(), terms.skipped.end());
  for (const std::size_t top : listing.children(Entry::top)) {
    const std::string name(listing.entries[top].name);
    const bool starts_anew = terms.absent.contains(name) && !terms.skipped.contains(name);
    const InstalledTree had = contains(name) && !starts_anew ? at(name) : InstalledTree();
    plan.receipt.add_whole_orders(had.whole_order);
    if (terms.skipped.contains(name)) {
      if (had.is_outdated ||
          (had.manifest && replaces(manifest->offer(), had.manifest->offer()) &&
           !is_same_tree(manifest->offer(), had.manifest->offer(), tag_of(name))))
        plan.receipt.add_outdated(name);
      continue;
    }
    if (had.manifest && !had.is_outdated) plan.request.previous[name] = had.manifest;
    plan.follows_shortfall |= had.manifest && had.whole_order < had.manifest->offer().order();
    if (manifest->offer().back_to() == before_first_transfer && starts_anew)
      throw_no_original(name);
    const auto latest = listing.replacements.find(name);
    const bool missed = latest != listing.replacements.end() &&
                        !(terms.is_repair && !had.manifest) &&
                        latest->second.order > had.whole_order;
    if (listing.options.replace && !terms.is_repair) {
      plan.request.replaced[name] = listing.options.excluded;
    } else if (missed && terms.may_replace && !terms.only_sent) {
      plan.request.replaced[name] = latest->second.excluded;
    } else {
      mark_untouched(plan, top, had.whole_order, terms);
      if (missed && had.manifest && listing.entries[top].is_directory())
        plan.receipt.set_shortfall(fmt::format(
            "it has missed a --replace of '{}', and this receiver lacks --allow-replace", name));
    }
  }
  if (terms.only_sent)
    plan.receipt.set_shortfall(
        "it lacks files of earlier transfers, of which no running host had an intact copy: restart "
        "this receiver when such a host runs, or withdraw the name and then send the directory");
  plan.request.is_repair = terms.is_repair && plan.request.replaced.empty();
  return plan;
}

}  // namespace canopy::files
