// Asks the running receivers which of their own entries a replacement would remove.
//
// The question and the answers are encrypted with the newest offer's secret. If the group has no
// offer yet, this announces a secret there, which needs the right to publish.
#pragma once

#include "files/commands/catalog_query.hpp"
#include "files/manifest.hpp"

namespace canopy::files {

class LossQuery {
 public:
  // The catalog query has ended, and the manifest is complete.
  LossQuery(Env& env, const CatalogQuery& named, const Manifest& manifest);

  void tick();
  bool has_ended() const noexcept { return has_ended_; }
  // Sets the receivers, and adds warnings.
  void describe(FileTransfer& transfer) const;

 private:
  void make_parts(const Manifest& manifest);
  void announce_secret(const Catalog& catalog);
  void ask();
  void on_replies(const Problem& problem, const std::vector<Buffer>& replies);
  void end(const Problem& problem);

  Env& env_;
  const MonoTime ends_at_;
  Inquiry inquiry_;
  std::string secret_;
  std::vector<LossQuestion> parts_;
  std::size_t next_part_ = 0;
  int rounds_ = 1;
  MonoTime ask_at_ = never;
  bool has_ended_ = false;
  Problem problem_;
  std::vector<ReceiverStatus> receivers_;
  Lifetime lifetime_;
};

}  // namespace canopy::files
