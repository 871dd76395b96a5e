// Adds a plain send to the previous trees of its names, so that its manifest is whole.
#pragma once

#include "files/commands/tree_query.hpp"

namespace canopy::files {

class Inheritance {
 public:
  struct Result {
    bool is_whole = false;
    std::optional<Content> content = {};  // to send instead
    std::string warning = {};
  };

  // `offer` has its order, and `sent` its listing.
  Inheritance(Env& env, const Catalog& catalog, const Offer& offer,
              std::shared_ptr<const Manifest> sent);

  // Returns whether the result is ready.
  bool advance() { return previous_->advance(); }
  // Throws FileError if it cannot get a previous tree.
  Result result(const std::shared_ptr<Source>& source, std::vector<std::string> excluded) const;

 private:
  Env& env_;
  const std::shared_ptr<const Manifest> sent_;
  bool follows_withdrawal_ = false;  // of a tree with other paths
  bool needs_previous_ = false;      // a single file is whole without it
  std::optional<TreeQuery> previous_;
};

}  // namespace canopy::files
