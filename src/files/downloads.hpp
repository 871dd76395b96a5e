// A receiver's downloads, and the questions that concern several of them.
#pragma once

#include "files/catalog.hpp"
#include "files/download.hpp"

namespace canopy::files {

struct Downloads : std::map<std::string, Download> {  // by transfer id
  // Whether a newer version of the same names is here, or on its way.
  bool replace(const Offer& offer) const;
  // As in Download::Context.
  Names skipped_names(const Catalog& catalog, const Download& older) const;
  bool awaits_names(const Download& older) const;
  bool is_installing() const;
  std::vector<std::shared_ptr<const Manifest>> installed_manifests() const;
  // With their names, and without those that have been withdrawn.
  std::vector<FileTransfer> installed_transfers() const;
  // Whether another download has partial files of a transfer that no host may ever complete.
  bool may_free_space(const Download& needy) const;
  // The download to install now, if any. `places` is the number of transfers that the receiver
  // still wants, and they go to the newest.
  Download* next_to_install(std::uint64_t places, bool may_repair);
};

}  // namespace canopy::files
