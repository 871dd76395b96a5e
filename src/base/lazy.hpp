// State that is allocated on first use, which keeps idle peers small.
#pragma once

#include <memory>

namespace canopy {

template <class T, class... Arguments>
T& get_or_make(std::unique_ptr<T>& state, Arguments&... arguments) {
  if (!state) state = std::make_unique<T>(arguments...);
  return *state;
}

}  // namespace canopy
