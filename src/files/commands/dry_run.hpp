// Lists and hashes a source, and compares it with the version that receivers have. It announces
// nothing. If no running receiver has a version of a name, each of its paths counts as added.
#pragma once

#include "files/commands/catalog_query.hpp"
#include "files/commands/preparation.hpp"
#include "files/commands/status_query.hpp"
#include "files/commands/tree_query.hpp"

namespace canopy::files {

class DryRun final : public Job {
 public:
  DryRun(Env& env, std::shared_ptr<Source> source, SendFilesOptions options);

  void tick() override;
  // Has exactly one element, whose `done_bytes` have been hashed.
  std::vector<FileTransfer> transfers() const override;

 private:
  void advance();

  Env& env_;
  const SendFilesOptions options_;
  CatalogQuery named_;
  std::optional<Preparation> preparation_;
  std::optional<TreeQuery> installed_;
  std::string version_;
  std::vector<FileChange> changes_;
  std::optional<StatusQuery> hosts_;
};

// A Sender, or with the option `dry_run` a DryRun.
std::unique_ptr<Job> make_send_job(Env& env, std::shared_ptr<Source> source,
                                   const SendFilesOptions& options);

}  // namespace canopy::files
