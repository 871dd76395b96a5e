// Remembers the recent messages of one group, so that a retry or a second path through the tree
// does not reach a member twice. It also records whether this node's member was given each one,
// because the node may have become a member since.
//
// A batch takes one entry. Each publisher has its own capacity, so that a fast publisher does not
// push out what a slow one may still retry. All together take at most 16 times that capacity.
// Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>

#include <boost/circular_buffer.hpp>
#include <boost/container/flat_map.hpp>
#include <boost/container/small_vector.hpp>

#include "overlay/wire/scribe_messages.hpp"

namespace canopy::scribe {

class DuplicateWindow {
 public:
  // Remembers the `count` messages up to `last`; false if any was remembered already. `capacity`
  // may differ from call to call (a node that becomes root remembers more).
  bool insert(const wire::MessageId& last, std::size_t capacity, bool given = false,
              std::uint32_t count = 1);
  bool contains(const wire::MessageId& id) const { return find(id, 1) != nullptr; }
  // Whether some of these are remembered, but not all in one entry.
  bool overlaps_partly(const wire::MessageId& last, std::uint32_t count) const;

  bool given(const wire::MessageId& id) const;
  // Marks the message's entry as given; false if it was, or if there is none.
  bool give(const wire::MessageId& id);

  std::size_t size() const noexcept { return size_; }

 private:
  struct Entry {
    std::uint64_t last = 0;
    std::uint32_t inserted = 0;  // the value of insertions_, which wraps around
    std::uint16_t count = 0;
    mutable bool given = false;
  };

  // The first entry that overlaps these messages.
  const Entry* find(const wire::MessageId& last, std::uint32_t count) const;
  void keep_newest(std::size_t entries);

  struct Publisher {
    boost::circular_buffer<Entry> entries;  // sorted by `last`
    std::uint64_t highest = 0;              // spares a new message the look at the entries
  };

  boost::container::small_flat_map<std::uint64_t, Publisher, 1> by_publisher_;
  std::uint32_t size_ = 0;
  std::uint32_t insertions_ = 0;
};

}  // namespace canopy::scribe
