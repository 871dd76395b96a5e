// Keeps a membership in a group while it exists, and joins again after each failure.
#pragma once

#include "base/backoff.hpp"
#include "files/env.hpp"

namespace canopy::files {

class Attachment {
 public:
  // The handlers may destroy this object.
  Attachment(Env& env, Interest interest, Env::Done on_state = nullptr)
      : env_(env), interest_(std::move(interest)), on_state_(std::move(on_state)) {
    interest_.on_message = lifetime_.guard(interest_.on_message);
    rejoin();
  }
  ~Attachment() { leave_(); }
  Attachment(const Attachment&) = delete;
  Attachment& operator=(const Attachment&) = delete;

  bool joined() const noexcept { return joined_; }

  void tick() {
    if (env_.now() >= retry_at_) rejoin();
  }

  void rejoin() {
    if (leave_) leave_();
    retry_at_ = never;
    leave_ = env_.join(interest_, lifetime_.guard([this, tell = on_state_](const Problem& problem) {
      joined_ = !problem;
      if (problem) retry_at_ = env_.now() + backoff_.after_failure(env_.now());
      if (tell) tell(problem);
    }));
  }

 private:
  Env& env_;
  Interest interest_;
  Env::Done on_state_;
  Env::Task leave_;
  bool joined_ = false;
  MonoTime retry_at_ = never;
  store::Backoff backoff_{std::chrono::milliseconds(100), std::chrono::seconds(2)};
  Lifetime lifetime_;
};

}  // namespace canopy::files
