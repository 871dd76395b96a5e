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
    bool lacks_base = false;  // as in Offer
  };

  // `offer` has its order, and `sent` its listing.
  Inheritance(Env& env, const Catalog& catalog, const Offer& offer,
              std::shared_ptr<const Manifest> sent);

  // Returns whether the result is ready.
  bool advance() { return previous_.advance() && withdrawn_.advance(); }
  // Receivers of 0.4.0 would overwrite inherited files, so with them nothing is inherited.
  Result result(const std::shared_ptr<Source>& source, std::vector<std::string> excluded,
                bool has_old_receivers) const;

 private:
  bool leaves_withdrawn_files() const;

  Env& env_;
  const std::shared_ptr<const Manifest> sent_;
  const bool adds_to_lost_tree_;
  const bool seems_partial_;
  TreeQuery previous_;
  TreeQuery withdrawn_;  // only to warn if hosts still have them
};

}  // namespace canopy::files
