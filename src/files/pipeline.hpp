// Runs jobs on the pool of an Env, and completes them in the order in which they were started.
// A job's work may outlast this object, so it must own all that it uses.
#pragma once

#include <deque>

#include "files/env.hpp"

namespace canopy::files {

class Pipeline {
 public:
  explicit Pipeline(Env& env) : env_(env) {}

  // `done` must not destroy this object.
  void run(Env::Task work, Env::Done done) {
    Job* job = &jobs_.emplace_back(Job{std::move(done), std::nullopt});
    env_.parallel(std::move(work), lifetime_.guard([this, job](const Problem& problem) {
      job->result = problem;
      while (!jobs_.empty() && jobs_.front().result) {
        const Job first = std::move(jobs_.front());
        jobs_.pop_front();
        first.done(*first.result);
      }
    }));
  }

  bool is_idle() const noexcept { return jobs_.empty(); }
  // With two jobs for each thread, none waits for the caller.
  bool is_full() const { return jobs_.size() >= 2 * env_.threads(); }

 private:
  struct Job {
    Env::Done done;
    std::optional<Problem> result;
  };

  Env& env_;
  std::deque<Job> jobs_;
  Lifetime lifetime_;
};

// Calls `make` on the pool, and responds with its result. If that throws, the request is declined.
inline void respond_from_pool(Env& env, const Respond& respond,
                              std::function<std::optional<Buffer>()> make, Env::Done done) {
  const auto result = std::make_shared<std::optional<Buffer>>();
  env.parallel([result, make = std::move(make)] { *result = make(); },
               [result, respond, done = std::move(done)](const Problem& problem) {
                 respond(*result);
                 done(problem);
               });
}

}  // namespace canopy::files
