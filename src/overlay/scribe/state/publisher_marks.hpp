// How far each publisher's messages to one group have got here. A publisher counts its
// messages, so one that comes behind a later one is known by that, however long ago
// that was.
//
// Keeps a 64-bit hash of each publisher's boot. Bounded: of very many, those that have
// been silent for longest are forgotten. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>

#include <boost/container/flat_map.hpp>
#include <boost/container/small_vector.hpp>

#include "overlay/wire/scribe_messages.hpp"

namespace canopy::scribe {

class PublisherMarks {
 public:
  // The latest message that the publisher of this one is known by; 0 if there is none.
  std::uint64_t latest_of(const wire::MessageId& id) const;
  // Remembers at least the last `capacity` publishers.
  void note(const wire::MessageId& id, std::size_t capacity);

 private:
  // Most groups have one publisher, whose mark then needs no memory of its own.
  using Marks = boost::container::small_flat_map<std::uint64_t, std::uint64_t, 1>;

  Marks recent_;
  Marks older_;  // until the recent ones are full
};

}  // namespace canopy::scribe
