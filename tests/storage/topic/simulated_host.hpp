// Runs the topic service on a real queue machine in virtual time, with seeded faults.
#pragma once

#include <map>
#include <optional>

#include "storage/queue/loop.hpp"
#include "storage/topic/api/call.hpp"
#include "storage/topic/service.hpp"

namespace canopy::topic {

class SimulatedHost final : public Host {
 public:
  std::string last_warning;
  std::map<Count, std::uint64_t> counts;

  explicit SimulatedHost(std::uint64_t seed = 1) : random(seed) { crash(); }

  // Loses everything that is not stored.
  void crash() {
    service_.reset();
    tasks_.clear();
    waiting_.clear();
    queues.restart();
    service_.emplace(*this, Config{});
  }

  void run_for(Millis duration) {
    const Millis end = now() + duration;
    while (!tasks_.empty() && tasks_.begin()->first <= end) step();
    queues.time = end;
  }

  // Throws Rejection.
  json::object ask(const std::string& action, json::object members) {
    const auto caller = queue::Caller::local_root(queue::owner.account);
    std::optional<queue::Outcome> result;
    service_->call(caller, encode_request({caller, action, "us-east-1", {}, std::move(members)}),
                   [&result](queue::Outcome outcome) { result = std::move(outcome); });
    while (!result) step();
    return decode_response(action, *result);
  }

  Millis now() override { return queues.time; }
  Millis age(Millis then) override { return clock_steps.age(then, now()); }
  void after(Millis delay, Task task) override { tasks_.emplace(now() + delay, std::move(task)); }

  queue::Loop queues;
  queue::ClockSteps clock_steps;
  Random random;
  double fault_rate = 0;  // of calls, half of which take effect although they fail
  std::function<Attempt(const HttpPost&)> endpoint;

 private:
  void step() {
    const auto task = tasks_.extract(tasks_.begin());
    queues.time = task.key();
    task.mapped()();
    queues.settle();
    for (const queue::Token token : std::exchange(queues.answered, {}))
      if (const auto done = waiting_.extract(token))
        after(0, [callback = done.mapped(), outcome = *queues.take(token)] { callback(outcome); });
  }

  void execute(const queue::Caller& caller, const queue::Action& action, const OnOutcome& done) {
    const bool fails = random.chance(fault_rate);
    const queue::Token token = fails && random.chance(0.5) ? 0 : queues.begin(action, caller);
    if (fails)
      after(0, [done] { done(queue::Error{queue::ErrorCode::service_unavailable, "injected"}); });
    else
      waiting_[token] = done;
  }

  void call_local(const queue::AccountId& account, queue::Action action, OnOutcome done) override {
    after(1, [=, this] { execute(queue::Caller::local_root(account), action, done); });
  }

  void call_gateway(queue::Caller caller, queue::Action action, OnOutcome done) override {
    if (holds_alternative<queue::ExtensionCall>(action)) {
      static const std::string key = SigningKey::generate(now());
      return after(1, [done] { done(encode_response({{"Key", key}})); });
    }
    caller.account = queue::owner.account;  // so that the queues need no policy
    after(random.below(10), [=, this] { execute(caller, action, done); });
  }

  void post(HttpPost request, OnAttempt done) override {
    after(1, [=, this] { done(endpoint(request)); });
  }
  void publish(GroupBatch, OnAttempts) override { ADD_FAILURE() << "no group is subscribed"; }

  std::uint64_t entropy() override { return random.next(); }
  std::string storage_problem() override { return {}; }
  std::string full_group_name(const std::string& group) override { return group; }
  std::string base_url() override { return "http://gateway.invalid"; }
  void warn(const std::string& text) override { last_warning = text; }
  void count(Count what, std::uint64_t amount) override { counts[what] += amount; }

  std::multimap<Millis, Task> tasks_;
  std::map<queue::Token, OnOutcome> waiting_;
  std::optional<Service> service_;
};

}  // namespace canopy::topic
