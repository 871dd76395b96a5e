// Remembers for a moment which groups have no member that replies to Canopy's own requests. A NATS
// request is offered to such members too, and this keeps that from doubling the cost of every
// request between NATS clients. Not thread-safe.
#pragma once

#include <string>
#include <unordered_map>

#include "base/time.hpp"

namespace canopy::clients::nats {

class NativeResponders {
 public:
  bool may_exist(const std::string& subject, MonoTime now) const {
    const auto found = absent_until_.find(subject);
    return found == absent_until_.end() || now >= found->second;
  }

  void found_none(const std::string& subject, MonoTime now) {
    if (absent_until_.size() >= subjects_max) absent_until_.clear();
    absent_until_[subject] = now + memory;
  }

 private:
  static constexpr std::size_t subjects_max = 4096;
  static constexpr auto memory = std::chrono::milliseconds(100);

  std::unordered_map<std::string, MonoTime> absent_until_;
};

}  // namespace canopy::clients::nats
