// Asks a group's running receivers what they have. Labels and problems need the catalog, and so
// the right to join the group.
#pragma once

#include "overlay/files/attachment.hpp"
#include "overlay/files/catalog.hpp"

namespace canopy::files {

class StatusQuery final : public Job {
 public:
  explicit StatusQuery(Env& env);

  void tick() override;
  // Newest first.
  std::vector<FileTransfer> transfers() const override;
  std::vector<std::string> hosts() const;
  // Whether some receivers have not answered in time.
  bool is_partial() const noexcept { return asked_ && asked_->code == errc::timed_out; }

 private:
  Env& env_;
  Catalog catalog_;
  MonoTime catalog_due_at_;
  std::optional<Attachment> named_;
  std::optional<Problem> asked_;
  std::vector<Inventory> inventories_;
  Lifetime lifetime_;
};

}  // namespace canopy::files
