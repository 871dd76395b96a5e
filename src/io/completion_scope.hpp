// Holds back the completions that this thread posts to other threads, and posts them together.
//
// Waking a thread costs more than handling a small message. An event loop therefore opens a scope
// around a run of messages. Completions are posted in their order when the scope ends or many have
// gathered. If there are many, one posted function calls those that have the same executor.
// Scopes may nest; each belongs to the thread that made it.
#pragma once

#include <memory>
#include <memory_resource>
#include <utility>
#include <vector>

#include <boost/asio/any_io_executor.hpp>

namespace canopy::node {

// A function that can load what it will use into the cache, while the one before it runs.
template <class Call>
concept Prefetches = requires(const Call& call) {
  call.prefetch();
};

class CompletionScope {
 public:
  struct Completion {
    Completion(boost::asio::any_io_executor target, bool shares)
        : executor(std::move(target)), may_share(shares) {}
    virtual ~Completion() = default;
    virtual void call() = 0;
    virtual void prefetch() const noexcept = 0;

    boost::asio::any_io_executor executor;
    bool may_share;
  };

  // A long run of completions shares an arena, because memory that another thread frees takes the
  // allocator's slow path.
  using Arena = std::pmr::monotonic_buffer_resource;
  struct Deleter {
    bool in_arena = false;
    void operator()(Completion* completion) const noexcept {
      in_arena ? completion->~Completion() : std::default_delete<Completion>()(completion);
    }
  };
  using Held = std::unique_ptr<Completion, Deleter>;

  CompletionScope() noexcept;
  CompletionScope(const CompletionScope&) = delete;
  CompletionScope& operator=(const CompletionScope&) = delete;
  ~CompletionScope();

  // Has the executor, which must be non-blocking, call the function. Without `may_share`, the call
  // is posted on its own, so that an earlier handler on a thread pool may wait for it.
  template <class Call>
  static void post(boost::asio::any_io_executor executor, Call&& call, bool may_share) {
    static_assert(!std::is_reference_v<Call>);
    CompletionScope* const scope = current();
    if (scope == nullptr) return executor.execute(std::forward<Call>(call));
    void* const place = scope->arena_
                            ? scope->arena_->allocate(sizeof(Holder<Call>), alignof(Holder<Call>))
                            : ::operator new(sizeof(Holder<Call>));
    scope->hold(Held(std::construct_at(static_cast<Holder<Call>*>(place), std::move(executor),
                                       may_share, std::forward<Call>(call)),
                     {scope->arena_ != nullptr}));
  }

 private:
  template <class Call>
  struct Holder final : Completion {
    Holder(boost::asio::any_io_executor&& target, bool shares, Call&& given)
        : Completion(std::move(target), shares), function(std::move(given)) {}
    void call() override { function(); }
    void prefetch() const noexcept override {
      if constexpr (Prefetches<Call>) function.prefetch();
    }
    Call function;
  };

  static CompletionScope*& current() noexcept;
  void hold(Held completion);
  void post_held();

  std::shared_ptr<Arena> arena_;
  std::vector<Held> held_;
};

}  // namespace canopy::node
