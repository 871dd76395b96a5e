// Asks a group's running receivers what they have. Labels and problems need the catalog, and so
// the right to join the group.
#pragma once

#include "files/commands/catalog_query.hpp"

namespace canopy::files {

class StatusQuery final : public Job {
 public:
  // With `verify`, the receivers read all their files.
  explicit StatusQuery(Env& env, bool verify = false);

  void tick() override;
  // Newest first.
  std::vector<FileTransfer> transfers() const override;
  FileStatus status() const;
  const std::vector<Inventory>& inventories() const noexcept { return inventories_; }
  // Whether the receivers that have answered are current.
  bool is_current(const std::vector<FileTransfer>& transfers) const;
  // The share of the receivers that have finished checking, from 0 to 1.
  double progress() const;

 private:
  void ask();
  bool has_earlier_files(const std::string& id) const;
  void note_deliveries();
  ReceiverStatus describe_item(const Inventory& inventory, const Inventory::Item& item) const;
  std::vector<FileTransfer> kept_versions() const;

  Env& env_;
  Inquiry inquiry_;
  CatalogQuery named_;
  const Catalog& catalog_ = named_.catalog;
  const MonoTime ends_at_;
  MonoTime ask_at_ = never;
  std::optional<Problem> asked_;
  std::vector<Inventory> inventories_;
  std::size_t inventories_max_ = 0;  // in any round
  Lifetime lifetime_;
};

}  // namespace canopy::files
