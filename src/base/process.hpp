// What lets the library live in a process that it does not own: one that forks, and that destroys
// its objects during exit().
#pragma once

#include <atomic>
#include <memory>
#include <utility>

namespace canopy {

// It grows in the child of each fork(). io/descriptors.cpp counts it.
inline std::atomic<unsigned> fork_count = 0;

// Remembers the process that has made an object. A child has none of its parent's threads, and
// their locks may be held for ever, so it must neither use nor destroy what it has inherited.
class HomeProcess {
 public:
  bool is_parent() const noexcept { return forks_ != fork_count.load(std::memory_order_relaxed); }

 private:
  unsigned forks_ = fork_count.load(std::memory_order_relaxed);
};

// Moves a value to where it is never destroyed. For statics, which the application's own may
// outlive, and for what a child has inherited.
template <class T>
#if __has_cpp_attribute(gnu::no_dangling)
[[gnu::no_dangling]]  // GCC 14 takes the result for a reference into the argument
#endif
T& immortal(T value) {
  struct Link {
    T value;
    const void* next;
  };
  static std::atomic<const void*> newest = nullptr;  // so that leak checkers see them
  auto* link = new Link{std::move(value), nullptr};
  link->next = newest.exchange(link);
  return link->value;
}

// This process's object of a type, which is never destroyed. A child of fork() gets a new one.
template <class T>
T& per_process() {
  struct Owned {
    HomeProcess home;
    T value;
  };
  static std::atomic<Owned*> current = nullptr;
  Owned* known = current;
  if (known != nullptr && !known->home.is_parent()) return known->value;
  Owned* fresh = immortal(std::make_unique<Owned>()).get();
  return (current.compare_exchange_strong(known, fresh) ? fresh : known)->value;
}

// This thread's object of a type. Unlike a thread_local, it also works in the destructors of
// statics, which run after those of the main thread's variables.
template <class T>
T& per_thread() {
  thread_local T* object = nullptr;
  struct Owner {
    ~Owner() { delete std::exchange(object, nullptr); }
  };
  if (object == nullptr) {
    thread_local const Owner owner;
    object = new T();
  }
  return *object;
}

}  // namespace canopy
