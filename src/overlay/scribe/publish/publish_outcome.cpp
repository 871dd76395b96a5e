#include "overlay/scribe/publish/publish_outcome.hpp"

#include <chrono>

#include "base/error_cause.hpp"
#include "overlay/scribe/common/reach.hpp"

namespace canopy::scribe {

PublishOutcome outcome_of(const PendingPublish& publish, const wire::PublishAck& ack,
                          boost::system::error_code error) {
  PublishOutcome outcome;
  outcome.error = error;
  if (ack.error != 0) outcome.error = error_of(ack);
  if (outcome.error == errc::timed_out && publish.out_of_reach)
    outcome.error = explained(errc::timed_out, ErrorCause::out_of_reach);
  outcome.id = wire::first_id(publish.message);
  outcome.offset = publish.offset;
  outcome.count = publish.message.count;
  outcome.root = ack.root;
  // If the batch was split on its way, its positions need not be consecutive.
  if (ack.count == outcome.count && ack.sequence >= outcome.count) {
    outcome.epoch = ack.epoch;
    outcome.sequence = ack.sequence - (outcome.count - 1);
  }
  if (ack.deleted) {
    // A gateway goes on storing until it hears of the deletion, but nobody reads that log again.
    outcome.error = explained(errc::no_such_group, ErrorCause::deleted);
  } else if (const wire::Position& last = publish.message.stored) {
    // Subscribers read a stored message from the log if its multicast fails.
    outcome.only_stored = outcome.error.failed();
    outcome.error = {};
    outcome.persisted = true;
    outcome.epoch = last.epoch;
    outcome.sequence = last.sequence - (outcome.count - 1);
  }
  outcome.reach = ack.reach;
  outcome.recoverable = static_cast<bool>(publish.message.chain);
  outcome.no_members = ack.no_members && !outcome.persisted;
  outcome.members_missing = ack.members_missing;
  outcome.retry_after = std::chrono::milliseconds(ack.retry_after_ms);
  // A root that has not tracked the message names no missing subtree, but an incomplete result
  // must count at least one.
  const bool tracked = publish.message.ack == wire::AckMode::members;
  if (tracked && !ack.reach.complete && nothing_missed(ack.reach)) miss_unnamed(outcome.reach, 1);
  return outcome;
}

}  // namespace canopy::scribe
