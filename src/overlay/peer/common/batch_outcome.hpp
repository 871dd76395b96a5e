// The outcome of `count` messages of a batch from index `offset`. `first` describes the first of
// them; the others have consecutive ids and positions.
#pragma once

#include <functional>

#include <canopy/error.hpp>
#include <canopy/publish.hpp>

namespace canopy::node {

struct BatchOutcome {
  std::uint32_t offset = 0;
  std::uint32_t count = 0;
  boost::system::error_code error = {};
  PublishResult first = {};
};

using BatchCompletion = std::function<void(BatchOutcome)>;

}  // namespace canopy::node
