#include "sim/failures/promise.hpp"

#include <fmt/format.h>

namespace canopy::sim::failures {
namespace {

using namespace std::chrono_literals;

constexpr Duration covered_outage_max = 20s;
constexpr Duration catch_up_time_max = 5s;
constexpr Duration unnoticed_delay_max = 250ms;

bool is_too_long(const Combination& run) { return run.length > covered_outage_max; }

bool is_death(const Combination& run) {
  return run.event == Event::kill || (run.is_outage() && run.length == Duration::zero());
}

// A planned change elsewhere, or the failure of a peer that the messages do not pass.
bool is_unnoticeable(const Combination& run) {
  if (run.target == Target::subscriber || run.hits_several()) return false;
  if (run.target == Target::bystander || (!run.is_outage() && !is_death(run))) return true;
  return run.subscriber == Subscriber::nats && run.target != Target::publisher &&
         !run.begins_in_outage();
}

bool may_lose(const Combination& run) {
  if (run.subscriber == Subscriber::durable) return false;
  if (is_too_long(run)) return true;
  if (run.subscriber == Subscriber::ordered)
    return run.event == Event::split || (run.hits_several() && run.publishers > 1);
  return false;
}

bool may_repeat(const Combination& run) {
  return run.shares_work() && run.is_outage() && !is_unnoticeable(run);
}

bool may_report(const Combination& run) {
  if (run.subscriber == Subscriber::durable || is_unnoticeable(run)) return false;
  if (may_lose(run) || run.shares_work()) return true;
  if (run.subscriber == Subscriber::ordered && run.hits_root()) return run.target != Target::root;
  if (run.subscriber == Subscriber::nats && is_death(run) && run.hits_root()) return true;
  return is_death(run) && run.target == Target::publisher;
}

// Requests keep their deadlines.
std::uint64_t forbidden_failures(const Combination& run, const Outcome& outcome) {
  const bool is_covered = run.is_outage() && !is_death(run) && !is_too_long(run) &&
                          run.subscriber != Subscriber::responder;
  if (is_covered) return outcome.failed_anywhere;
  return run.hits_several() || run.begins_in_outage() ? 0 : outcome.failed;
}

}  // namespace

Findings check_promise(const Combination& combination, const Outcome& outcome) {
  Findings findings;
  const auto forbid = [&](std::uint64_t count, const char* what) {
    if (count != 0) findings.push_back(fmt::format("{} {}", count, what));
  };
  const auto limit = [&](Duration took, Duration most, const char* what) {
    if (took > most) findings.push_back(fmt::format("{} took {} ms", what, took / 1ms));
  };
  if (!may_lose(combination)) forbid(outcome.lost, "messages were lost");
  if (outcome.reports == 0) forbid(outcome.lost, "losses were not reported");
  if (!may_repeat(combination)) forbid(outcome.repeated, "messages were repeated");
  if (!may_report(combination)) forbid(outcome.reports, "reports were made");
  forbid(forbidden_failures(combination, outcome), "publishes failed");
  if (is_too_long(combination)) return findings;
  forbid(outcome.reordered, "messages were reordered");
  limit(outcome.catch_up_time, catch_up_time_max, "catching up");
  if (is_unnoticeable(combination) && combination.subscriber != Subscriber::durable)
    limit(outcome.longest_delay, unnoticed_delay_max, "a message");
  return findings;
}

}  // namespace canopy::sim::failures
