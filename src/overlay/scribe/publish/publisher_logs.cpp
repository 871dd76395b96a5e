// The part of Publisher that stores the publishes of durable groups before they are sent.
#include "base/error_cause.hpp"
#include "overlay/scribe/publish/publish_outcome.hpp"
#include "overlay/scribe/publish/publisher.hpp"

namespace canopy::scribe {

// Hands the publish to the host, which stores it in the log and later calls stored().
void Publisher::store(PendingPublish publish) {
  const auto waiting = std::make_shared<PendingPublish>(std::move(publish));
  if (!waiting->done) waiting->done = [](const PublishOutcome&) {};
  lanes_.begin_storing(*waiting);
  const auto done = [this, waiting](boost::system::error_code error,
                                    std::span<const StoredRun> runs) {
    // A publish has consecutive positions, so each run becomes a publish of its own.
    for (; runs.size() > 1; runs = runs.subspan(1)) {
      lanes_.end_storing(*waiting);
      PendingPublish part = take_front(*waiting, runs.front().count);
      lanes_.begin_storing(*waiting);
      stored(part, error, runs.front());
    }
    lanes_.end_storing(*waiting);
    stored(*waiting, error, runs.empty() ? StoredRun{} : runs.front());
  };
  wire::LogLabels labels;
  if (waiting->labels) labels = waiting->labels->slice(waiting->offset, waiting->message.count);
  const bool accepted = core_.events.store(waiting->message, std::move(labels), done);
  if (!accepted) done(errc::no_storage, {});
}

// The log has answered. The publish either ends here, or enters its lane for the multicast.
void Publisher::stored(PendingPublish& publish, boost::system::error_code error,
                       const StoredRun& run) {
  if (!error) {
    publish.message.stored = run.last;
    publish.message.holder = run.holder;
    publish.stored_at = core_.now();
    publish.chain = 0;  // The publish can no longer fail.
  }
  if (run.repeated) {  // The log had these messages already, so they are not multicast again.
    PublishOutcome outcome = outcome_of(publish, {});
    outcome.duplicate = outcome.persisted;
    if (run.is_refused) outcome.error = explained(errc::conflict, ErrorCause::id_reused);
    complete(publish, outcome);
    return;
  }
  if (error == errc::unsupported && is_captured(publish)) error = errc::no_such_group;
  // With errc::unsupported the group is not durable after all, and the publish goes on unstored.
  // It also does so after a deletion, because only the root knows whether the name may be used.
  const bool proceeds = !error || error == errc::unsupported ||
                        (error_cause(error) == ErrorCause::deleted && !is_captured(publish));
  if (!proceeds || core_.departing) {
    chains_.break_at(publish.chain);
    wire::PublishAck refusal;
    refusal.count = publish.message.count;
    refusal.sequence = run.last.sequence;  // A failed condition reports the position that it found.
    complete(publish, outcome_of(publish, refusal, proceeds ? errc::shutting_down : error));
    return;
  }
  const Id group = publish.message.group;
  restart_timeout(publish, core_.now());
  lanes_.push(std::move(publish));
  send_queued(group);
}

// The group has turned out to be durable. Its sent and queued publishes are stored, oldest first.
void Publisher::store_all(const Id& group) {
  for (const std::uint64_t sequence : pending_.after(group, 0)) {
    if (!is_storable(*pending_.find(sequence))) continue;
    auto sent = pending_.take(sequence);
    lanes_.leave_window(*sent, PublishStage::outside);
    withdraw(sent->message);
    leave_line(group, sequence);
    store(std::move(*sent));
  }
  lanes_.remove_if(group, is_storable, [this](const PendingPublish& queued) { store(queued); });
}

// Returns the log gateway that has the body, or no peer if the publish has to carry it itself.
PeerRef Publisher::log_gateway_of(const PendingPublish& publish) {
  const wire::Publish& message = publish.message;
  if (message.holder == 0 || is_local_root(message.group) || lines_.any(message.group)) return {};
  const CachedRoot* cached = roots_known_.use(message.group);
  if (!cached || core_.pastry.suspected(cached->root)) return {};
  const PeerRef gateway = core_.events.log_gateway(message.group);
  return gateway && is_holder(table_.peers()[gateway], message.holder) ? gateway : PeerRef{};
}

void Publisher::send_through(PeerRef log_gateway, const wire::Publish& publish, PeerRef root) {
  wire::Publish header = without_body(publish);
  header.root = root;
  core_.send(log_gateway, std::move(header));
}

// The log gateway may be at fault, so the publishes that are queued do not rely on it either.
void Publisher::bypass_log_gateway(PendingPublish& pending) {
  pending.message.holder = 0;
  if (!pending.via) return;
  pending.via = {};
  for (PendingPublish& queued : lanes_.at(pending.message.group).queued) queued.message.holder = 0;
}

}  // namespace canopy::scribe
