// Holds back the completions that this thread posts to other threads, and posts them together.
//
// Waking a thread costs more than handling a small message. An event loop therefore opens a scope
// around a run of messages. Completions are posted in their order when the scope ends or many have
// gathered. If there are many, one posted function calls those that have the same executor.
// Scopes may nest; each belongs to the thread that made it.
#pragma once

#include <memory>
#include <utility>
#include <vector>

#include <boost/asio/any_io_executor.hpp>

namespace canopy::node {

class CompletionScope {
 public:
  struct Completion {
    Completion(boost::asio::any_io_executor target, bool shares)
        : executor(std::move(target)), may_share(shares) {}
    virtual ~Completion() = default;
    virtual void call() = 0;

    boost::asio::any_io_executor executor;
    bool may_share;
  };

  CompletionScope() noexcept;
  CompletionScope(const CompletionScope&) = delete;
  CompletionScope& operator=(const CompletionScope&) = delete;
  ~CompletionScope();

  // Has the executor, which must be non-blocking, call the function. Without `may_share`, the call
  // is posted on its own, so that an earlier handler on a thread pool may wait for it.
  template <class Call>
  static void post(boost::asio::any_io_executor executor, Call call, bool may_share) {
    CompletionScope* const scope = current();
    if (scope == nullptr) return executor.execute(std::move(call));
    scope->hold(std::make_unique<Holder<Call>>(std::move(executor), may_share, std::move(call)));
  }

 private:
  template <class Call>
  struct Holder final : Completion {
    Holder(boost::asio::any_io_executor&& target, bool shares, Call&& given)
        : Completion(std::move(target), shares), function(std::move(given)) {}
    void call() override { function(); }
    Call function;
  };

  static CompletionScope*& current() noexcept;
  void hold(std::unique_ptr<Completion> completion);
  void post_held();

  std::vector<std::unique_ptr<Completion>> held_;
};

}  // namespace canopy::node
