// One object's part of a total that a limit applies to. Destruction subtracts it. One thread.
#pragma once

#include <cstddef>

namespace canopy::topic {

class Share {
 public:
  // The total must outlive the share.
  explicit Share(std::size_t& total) : total_(total) {}
  ~Share() { set(0); }
  Share(const Share&) = delete;
  Share& operator=(const Share&) = delete;

  std::size_t amount() const noexcept { return amount_; }
  std::size_t total() const noexcept { return total_; }
  void set(std::size_t amount) noexcept {
    total_ = total_ - amount_ + amount;
    amount_ = amount;
  }

 private:
  std::size_t& total_;
  std::size_t amount_ = 0;
};

}  // namespace canopy::topic
