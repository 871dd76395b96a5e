// A member that makes callbacks do nothing once their object is destroyed. One thread.
#pragma once

#include <memory>
#include <utility>

namespace canopy::topic {

class Lifetime {
 public:
  Lifetime() = default;
  Lifetime(const Lifetime&) = delete;
  Lifetime& operator=(const Lifetime&) = delete;

  template <class Callback>
  auto guard(Callback callback) const {
    return [alive = std::weak_ptr(token_),
            callback = std::move(callback)](auto&&... values) mutable -> void {
      if (!alive.expired()) callback(std::forward<decltype(values)>(values)...);
    };
  }

 private:
  std::shared_ptr<char> token_ = std::make_shared<char>();
};

}  // namespace canopy::topic
