// Fetches the trees that names had at given points of their histories. A version that is not whole
// is laid over the versions before it that hosts still keep.
#pragma once

#include "files/commands/trees.hpp"
#include "files/commands/version_query.hpp"

namespace canopy::files {

class TreeQuery {
 public:
  using Orders = std::map<std::string, std::uint64_t>;  // by tag: the latest order that counts

  // `versions` are all of the catalog's. `patience` is as in VersionQuery.
  TreeQuery(Env& env, std::vector<Offer> versions, const Orders& wanted, Duration patience);

  // Returns whether it has ended.
  bool advance();
  // Without the names whose version it could not get.
  Trees trees() const;
  const Offer* newest() const { return layers_.empty() ? nullptr : layers_.front().version; }
  // Why it could not get such a version.
  const Problem& problem() const noexcept { return problem_; }
  // The files of the largest version that should lie below another, and that no host keeps.
  std::uint64_t unknown_files() const noexcept { return unknown_files_; }

 private:
  struct Layer {
    const Offer* version;
    std::shared_ptr<const Manifest> manifest;
    Names tags;
  };

  bool is_below_others(const Names& tags) const;
  void take_result();

  Env& env_;
  const std::vector<Offer> versions_;
  const Duration patience_;
  std::map<std::size_t, Names> pending_;  // by the index of the version
  std::optional<VersionQuery> query_;     // for the first of them
  std::vector<Layer> layers_;             // newest first
  Names found_;
  Problem problem_;
  std::uint64_t unknown_files_ = 0;
};

}  // namespace canopy::files
