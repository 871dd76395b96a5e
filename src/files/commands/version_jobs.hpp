// The jobs that go back to an earlier version, and that withdraw a transfer.
#pragma once

#include "files/commands/catalog_query.hpp"
#include "files/commands/rollback.hpp"
#include "files/commands/sender.hpp"

namespace canopy::files {

// Sends a kept version's manifest as a new transfer. Receivers find its blocks on their own disks,
// and one that lacks them fetches from the others.
class Activation final : public Job {
 public:
  Activation(Env& env, ActivateFilesOptions options);

  void tick() override;
  void stop(const Problem& reason) override;
  // Has exactly one element.
  std::vector<FileTransfer> transfers() const override;

 private:
  void look_up();
  Content content();

  Env& env_;
  const ActivateFilesOptions options_;
  std::optional<CatalogQuery> named_;
  Rollback rollback_;
  std::string left_alone_;
  std::uint64_t next_order_ = 0;
  std::optional<TreeQuery> version_;
  std::optional<TreeQuery> installed_;
  std::optional<Sender> sender_;
};

class Withdrawal final : public Job {
 public:
  Withdrawal(Env& env, WithdrawFilesOptions options);

  void tick() override;
  // Those that were withdrawn, newest first. It is never empty.
  std::vector<FileTransfer> transfers() const override;

 private:
  Env& env_;
  const WithdrawFilesOptions options_;
  CatalogQuery named_;
  std::vector<FileTransfer> withdrawn_;
  Lifetime lifetime_;
};

}  // namespace canopy::files
