// Memory for a posted function of which there is at most one at a time, so that posting it does not
// allocate. Asio releases the memory before it calls the function. The function must keep the
// HandlerMemory alive.
#pragma once

#include <array>
#include <cstddef>

#include <boost/asio/bind_allocator.hpp>

namespace canopy::net {

class HandlerMemory {
 public:
  template <class Function>
  auto bind(Function function) {
    return boost::asio::bind_allocator(Allocator<std::byte>(bytes_.data()), std::move(function));
  }

 private:
  static constexpr std::size_t size = 80;

  template <class T>
  struct Allocator {
    using value_type = T;

    explicit Allocator(void* given) noexcept : memory(given) {}
    template <class Other>
    Allocator(const Allocator<Other>& other) noexcept : memory(other.memory) {}
    bool operator==(const Allocator&) const = default;

    T* allocate(std::size_t /*count*/) const noexcept {
      static_assert(sizeof(T) <= size);
      return static_cast<T*>(memory);
    }
    void deallocate(T* /*place*/, std::size_t /*count*/) const noexcept {}

    void* memory;
  };

  alignas(std::max_align_t) std::array<std::byte, size> bytes_{};
};

}  // namespace canopy::net
