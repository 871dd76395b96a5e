#include "io/completion_scope.hpp"

#include <algorithm>
#include <iterator>

#include "base/prefetch.hpp"

namespace canopy::node {
namespace {

// Fewer completions are posted one by one, so that a thread pool runs them in parallel.
constexpr std::size_t shared_post_completions_min = 16;
constexpr std::size_t held_completions_max = 256;
constexpr std::ptrdiff_t shared_post_completions_max = 64;
constexpr std::size_t arena_bytes = std::size_t{24} << 10;
constexpr std::size_t usual_completion_bytes = 448;

struct CompletionRun {
  std::shared_ptr<CompletionScope::Arena> arena;
  std::vector<CompletionScope::Held> completions;
  std::size_t next = 0;

  void post() && {
    const auto executor = completions[next]->executor;
    executor.execute(std::move(*this));
  }

  void operator()() {
    for (std::size_t i = next + 1; i < std::min(next + 4, completions.size()); ++i)
      prefetch_bytes(completions[i].get(), usual_completion_bytes);
    try {
      while (next < completions.size()) {
        if (next + 2 < completions.size()) completions[next + 2]->prefetch();
        if (next + 4 < completions.size())
          prefetch_bytes(completions[next + 4].get(), usual_completion_bytes);
        CompletionScope::Held(std::move(completions[next++]))->call();
      }
    } catch (...) {
      // The application may catch the exception and run its context again.
      if (next < completions.size()) std::move(*this).post();
      throw;
    }
  }
};

}  // namespace

CompletionScope*& CompletionScope::current() noexcept {
  thread_local CompletionScope* outermost = nullptr;
  return outermost;
}

CompletionScope::CompletionScope() noexcept {
  if (current() == nullptr) current() = this;
}

CompletionScope::~CompletionScope() {
  if (current() != this) return;
  current() = nullptr;
  post_held();
}

void CompletionScope::hold(Held completion) {
  // The next ones follow it in the arena.
  if (arena_)
    prefetch_bytes(static_cast<const char*>(static_cast<const void*>(completion.get())) +
                       usual_completion_bytes,
                   usual_completion_bytes);
  held_.push_back(std::move(completion));
  if (held_.size() == held_completions_max) {
    post_held();
  } else if (arena_ || held_.size() < shared_post_completions_min) {
    return;
  }
  arena_ = std::make_shared<Arena>(arena_bytes);
  held_.reserve(held_completions_max);
}

void CompletionScope::post_held() {
  const auto arena = std::exchange(arena_, nullptr);
  auto held = std::exchange(held_, {});
  if (held.size() == 1) return CompletionRun{arena, std::move(held)}.post();
  const bool shares = held.size() >= shared_post_completions_min;
  for (auto first = held.begin(); first != held.end();) {
    const auto is_apart = [&](const auto& other) {
      return !other->may_share || other->executor != (*first)->executor;
    };
    const auto limit = first + std::min(held.end() - first, shared_post_completions_max);
    const auto end =
        shares && (*first)->may_share ? std::find_if(first + 1, limit, is_apart) : first + 1;
    CompletionRun{arena, {std::make_move_iterator(first), std::make_move_iterator(end)}}.post();
    first = end;
  }
}

}  // namespace canopy::node
