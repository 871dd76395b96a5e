// The tree that each top-level name has on one host, and what a transfer must do to turn that into
// its own. No I/O.
#pragma once

#include "files/storage.hpp"

namespace canopy::files {

struct InstalledTree {
  std::shared_ptr<const Manifest> manifest;
  // The host has had every change up to this order. That is the manifest's, except after a
  // shortfall.
  std::uint64_t whole_order = 0;
  bool is_outdated = false;  // the host has an older tree than the manifest's, without a receipt
};

struct InstallTerms {
  Names skipped;
  Names absent;  // the host has deleted these names, so it starts anew with them
  bool is_repair = false;
  bool may_replace = false;
  bool only_sent = false;  // because no running host has the inherited files
};

struct InstallPlan {
  StagingRequest request;
  Receipt receipt;          // without the offer and the pages, and with the present whole orders
  std::uint64_t bytes = 0;  // of the entries that are not left untouched
  bool follows_shortfall = false;
};

struct InstalledTrees : std::map<std::string, InstalledTree> {
  // A name keeps the newest transfer that has installed it.
  void add(const std::shared_ptr<const Manifest>& manifest, const Receipt& receipt);
  InstallPlan plan(const std::shared_ptr<const Manifest>& manifest,
                   const InstallTerms& terms) const;
};

}  // namespace canopy::files
