#include "overlay/peer/subscriptions/replay_gate.hpp"

#include "base/error_cause.hpp"

namespace canopy::node {
namespace {

constexpr Duration gate_wait_max = std::chrono::seconds(20);
constexpr Duration gate_retry_pause = std::chrono::milliseconds(500);

}  // namespace

void ReplayGate::check(const wire::GroupName& name, peer::GroupJoin kind, Verdict done) {
  ++checks_made_;
  checks_[checks_made_] = {name, kind, host_.env.now() + gate_wait_max, std::move(done)};
  ask(checks_made_);
}

void ReplayGate::ask(std::uint64_t number) {
  const auto found = checks_.find(number);
  if (found == checks_.end()) return;
  host_.scribe.look(found->second.name,
                    [this, number](boost::system::error_code error, const wire::GroupState& state) {
                      on_answer(number, error, state);
                    });
}

void ReplayGate::on_answer(std::uint64_t number, boost::system::error_code error,
                           const wire::GroupState& state) {
  const auto found = checks_.find(number);
  if (found == checks_.end()) return;
  const Check& check = found->second;
  const bool is_durable = !error && state.mode == wire::GroupMode::durable;
  // After a restart of the whole ring, the group is unknown until its gateway has arrived.
  const bool unknown =
      error ? error == errc::no_such_group && error_cause(error) != ErrorCause::deleted
            : !is_durable && !state.created;
  const bool awaits_gateway = unknown && check.kind.resumes_log;
  const bool is_temporary = awaits_gateway || error == errc::queue_full;
  if (is_temporary && host_.env.now() < check.deadline) {
    host_.env.after(gate_retry_pause, [this, number] { ask(number); });
    return;
  }
  if (awaits_gateway) error = errc::no_storage;
  if (!error && !is_durable && check.kind.needs_log)
    error = explained(errc::unsupported, ErrorCause::not_durable,
                      to_string(static_cast<GroupMode>(state.mode)));
  const auto finished = checks_.extract(found);
  finished.mapped().done(error);
}

void ReplayGate::end(boost::system::error_code reason) {
  for (const auto& [number, check] : std::exchange(checks_, {})) check.done(reason);
}

}  // namespace canopy::node
