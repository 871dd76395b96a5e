// Chains of publishes that are worth something only one after the other: once one has
// failed, those after it are not sent, also those whose publisher could not know yet.
// Remembers which are broken; of very many, the oldest are forgotten. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <set>

#include "base/fifo.hpp"

namespace canopy::scribe {

class PublishChains {
 public:
  static constexpr std::size_t broken_max = 262'144;

  // 0 is no chain.
  void break_at(std::uint64_t chain) {
    if (chain == 0 || is_broken(chain)) return;
    if (!broken_) broken_ = std::make_unique<Broken>();
    if (broken_->all.size() == broken_max) broken_->all.erase(broken_->by_age.pop());
    broken_->all.insert(chain);
    broken_->by_age.push(chain);
  }

  bool is_broken(std::uint64_t chain) const { return broken_ && broken_->all.contains(chain); }

 private:
  struct Broken {
    std::set<std::uint64_t> all;
    Fifo<std::uint64_t> by_age;
  };
  std::unique_ptr<Broken> broken_;  // seldom any
};

}  // namespace canopy::scribe
