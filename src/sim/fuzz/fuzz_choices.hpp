// The random choices of a fuzz run. A seed determines them, provided that they are made in the same
// order.
#pragma once

#include "base/random.hpp"
#include "base/time.hpp"

namespace canopy::sim {

class FuzzChoices {
 protected:
  explicit FuzzChoices(std::uint64_t seed) : random_(seed) {}

  template <class Choices>
  typename Choices::value_type pick(const Choices& choices) {
    return choices.at(random_.below(choices.size()));
  }
  // The result is never zero.
  Duration up_to(Duration span) {
    return Duration(1 + random_.below(static_cast<std::uint64_t>(span.count())));
  }

  Random random_;
};

}  // namespace canopy::sim
