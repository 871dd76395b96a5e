// Holds back the completions that this thread posts to other threads until the scope ends.
//
// Waking a thread costs more than handling a small message. An event loop therefore opens a scope
// around a bounded run of messages, and the other thread wakes once for all of them. Completions
// keep their order. Scopes may nest; each belongs to the thread that made it.
#pragma once

#include <memory>
#include <utility>
#include <vector>

namespace canopy::node {

class CompletionScope {
 public:
  CompletionScope() noexcept {
    if (current == nullptr) current = this;
  }
  CompletionScope(const CompletionScope&) = delete;
  CompletionScope& operator=(const CompletionScope&) = delete;
  ~CompletionScope() {
    if (current != this) return;
    current = nullptr;
    for (const auto& held : held_) held->post();
  }

  // Calls `post` at the end of this thread's outermost scope, or at once if there is none.
  template <class Post>
  static void run(Post post) {
    if (current == nullptr) return post();
    current->held_.push_back(std::make_unique<Holder<Post>>(std::move(post)));
  }

 private:
  struct Held {
    virtual ~Held() = default;
    virtual void post() = 0;
  };
  template <class Post>
  struct Holder final : Held {
    explicit Holder(Post&& given) : call(std::move(given)) {}
    void post() override { call(); }
    Post call;
  };

  static inline thread_local CompletionScope* current = nullptr;
  std::vector<std::unique_ptr<Held>> held_;
};

}  // namespace canopy::node
