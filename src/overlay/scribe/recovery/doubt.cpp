#include "overlay/scribe/recovery/doubt.hpp"

#include <algorithm>
#include <utility>

namespace canopy::scribe::recovery {

void Doubt::add(std::uint64_t count, LossCause cause) noexcept {
  losses_.missing += count;
  if (count == 0) {
    losses_.unknown = cause;
    trusts_ledger_ = true;
  } else {
    losses_.missing_cause = cause;
  }
}

Doubt::Finding Doubt::review(const Config& config, const Evidence& evidence,
                             MonoTime now) noexcept {
  if (evidence.is_delayed && now < began_at_ + delayed_heartbeats_max * config.heartbeat_interval)
    delayed_at_ = now;
  // After the survey only holes keep the doubt open, and those have their own timeout.
  const Duration patience = evidence.is_surveyed ? 2 * config.retention : config.outage_max();
  const bool is_overdue = now >= std::max(began_at_, delayed_at_) + patience;
  // A gap matters only if it reaches into the time in which the missing messages are looked for.
  const MonoTime needed_from = std::max(evidence.owed_from, began_at_ - config.retention);
  const bool has_gap = evidence.gap_at > needed_from || is_overdue;

  Finding finding;
  if (has_gap) {
    trusts_ledger_ = false;
    finding.warning = std::exchange(losses_.unknown, {});
  }
  const bool is_done = is_overdue || (evidence.is_surveyed && !evidence.has_holes);
  if (!is_done) return finding;
  // A ledger forgets a stream after twice the retention time. If the member has not been calm for
  // most of that time, a missing message may be older than the ledger.
  const bool is_recent = now < evidence.calm_at + config.retention * 3 / 2;
  const bool is_explained = !has_gap && (trusts_ledger_ || is_recent);
  finding.verdict = is_explained ? Verdict::explained : Verdict::unexplained;
  return finding;
}

Doubt::Losses Doubt::take_losses() noexcept {
  const Losses taken = losses_;
  losses_.missing = 0;
  losses_.unknown.reset();
  return taken;
}

}  // namespace canopy::scribe::recovery
