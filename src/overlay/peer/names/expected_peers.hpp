// The lasting neighbours that may still be serving, whether or not they are in this peer's ring.
//
// A neighbour that falls silent may be cut off, and one that has crashed may restart alone. It
// therefore stays expected until it says goodbye or the operator forgets it. Neither time nor a
// newcomer ends that. No I/O. Not thread-safe.
#pragma once

#include <string>
#include <vector>

#include "overlay/pastry/pastry.hpp"

namespace canopy::peer {

class ExpectedPeers {
 public:
  // Beyond this, the one that has been expected for longest is dropped.
  static constexpr std::size_t size_max = 1024;
  enum class Goodbyes : std::uint8_t { count, ignore };

  ExpectedPeers(const pastry::Pastry& pastry, const PeerTable& peers)
      : pastry_(pastry), peers_(peers) {}

  // Applies the changes of the lasting leaf set since the last call. Returns whether it had any.
  bool follow_leaves(Goodbyes goodbyes);
  void add(const std::string& name);
  // Returns whether the peer was absent.
  bool forget(const std::string& name);

  const std::vector<std::string>& all() const noexcept { return names_; }
  // Those that are not leaves now.
  std::vector<std::string> absent() const;

 private:
  bool is_leaf(const std::string& name) const;

  const pastry::Pastry& pastry_;
  const PeerTable& peers_;
  std::vector<PeerRef> leaves_;  // at the last call of follow_leaves()
  std::vector<std::string> names_;
};

}  // namespace canopy::peer
