// The part of Publisher that stores the publishes of durable groups before they are sent.
#include "overlay/scribe/publish/publisher.hpp"

namespace canopy::scribe {

void Publisher::store(PendingPublish publish) {
  const auto waiting = std::make_shared<PendingPublish>(std::move(publish));
  if (!waiting->done) waiting->done = [](const PublishOutcome&) {};
  queued_bytes_ += memory_of(*waiting);
  const auto done = [this, waiting](boost::system::error_code error,
                                    std::span<const StoredRun> runs) {
    for (; runs.size() > 1; runs = runs.subspan(1)) {
      queued_bytes_ -= memory_of(*waiting);
      PendingPublish part = take_front(*waiting, runs.front().count);
      queued_bytes_ += memory_of(part) + memory_of(*waiting);
      stored(part, error, runs.front());
    }
    stored(*waiting, error, runs.empty() ? StoredRun{} : runs.front());
  };
  wire::LogLabels labels;
  if (waiting->labels) labels = waiting->labels->slice(waiting->offset, waiting->message.count);
  if (!core_.events.store(waiting->message, std::move(labels), done)) done(errc::no_storage, {});
}

void Publisher::stored(PendingPublish& publish, boost::system::error_code error,
                       const StoredRun& run) {
  if (!error) {
    publish.message.stored = run.last;
    publish.message.holder = run.holder;
    publish.stored_at = core_.now();
    publish.chain = 0;  // it can no longer fail
  }
  if (run.repeated) {
    queued_bytes_ -= memory_of(publish);
    publish.duplicate = true;
    return tell(publish, {});
  }
  if (error == errc::unsupported && is_captured(publish)) error = errc::no_such_group;
  // Only the root knows whether a deleted name may still be used.
  const bool proceeds = !error || error == errc::unsupported ||
                        (error_cause(error) == ErrorCause::deleted && !is_captured(publish));
  if (!proceeds || core_.departing) {
    queued_bytes_ -= memory_of(publish);
    chains_.break_at(publish.chain);
    wire::PublishAck refusal;
    refusal.count = publish.message.count;
    refusal.sequence = run.last.sequence;  // what a false condition has found
    return tell(publish, refusal, proceeds ? errc::shutting_down : error);
  }
  const Id group = publish.message.group;
  restart_timeout(publish, core_.now());
  lanes_[group].queued.push_back(std::move(publish));
  send_queued(group);
}

// The root has said that the group is durable. Everything under way is stored in its order.
void Publisher::store_all(const Id& group) {
  for (const std::uint64_t sequence : pending_.after(group, 0)) {
    if (!is_storable(*pending_.find(sequence))) continue;
    auto sent = pending_.take(sequence);
    leave_window(*sent);
    withdraw(sent->message);
    leave_line(group, sequence);
    store(std::move(*sent));
  }
  const auto lane = lanes_.find(group);
  if (lane == lanes_.end()) return;
  lane->second.queued.remove_if([this](const PendingPublish& queued) {
    if (!is_storable(queued)) return false;
    queued_bytes_ -= memory_of(queued);
    store(queued);
    return true;
  });
}

// The gateway through which the publish can go to the root; empty if it has to carry its body.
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
  if (!std::exchange(pending.via, {})) return;
  for (PendingPublish& queued : lanes_.at(pending.message.group).queued) queued.message.holder = 0;
}

}  // namespace canopy::scribe
