#include "overlay/scribe/loan/loan_sender.hpp"

#include "base/lazy.hpp"
#include "base/prefetch.hpp"
#include "overlay/scribe/common/crowding.hpp"
#include "overlay/scribe/common/loan_carrier.hpp"
#include "overlay/scribe/common/receiver_rules.hpp"
#include "overlay/scribe/flow/flow_control.hpp"

namespace canopy::scribe::loan {
namespace {

// Small batches share frames while many groups have some on their way.
constexpr std::size_t bundled_body_max = 4096;
constexpr std::size_t bundled_from_streams = 16;
constexpr std::size_t bundle_bytes = std::size_t{48} << 10;
constexpr std::size_t window_bytes_per_microsecond = 125;  // 1 Gbit/s

}  // namespace

Sender::Feed* Sender::Stream::find(PeerRef peer) {
  return find_by(feeds, peer, [](const Feed& feed) { return feed.contact->peer; });
}

// --- Members ---

void Sender::add_member(Stream& stream, PeerRef peer, bool drops) {
  Feed* feed = stream.find(peer);
  const bool is_new = !feed;
  if (is_new) {
    feed = &stream.feeds.emplace_back(Feed{&contact(peer), stream.end(), stream.end()});
    ++feed->contact->feeds;
  }
  // A Sync would overtake what was sent to a lagging member, and so discard it.
  const bool may_overtake =
      feed->contact->may_drop && !is_new && core_.pastry.group_backlog(peer, stream.group) != 0;
  feed->contact->may_drop |= drops;
  if (feed->pacing != Pacing::lagging) {
    feed->pacing = drops ? Pacing::dropping : Pacing::awaited;
  } else if (!drops) {
    send_skipped(stream, *feed);
    feed->pacing = Pacing::awaited;
  }
  if (!may_overtake) sync(stream, *feed, false);
}

void Sender::remove_member(Stream& stream, PeerRef peer) {
  Feed* feed = stream.find(peer);
  if (!feed) return;
  advance(stream, *feed, stream.end());
  if (--feed->contact->feeds == 0) feed->contact->may_drop = false;
  stream.feeds.erase(stream.feeds.begin() + (feed - stream.feeds.data()));
  settle(stream);
}

void Sender::sync(const Stream& stream, const Feed& feed, bool probe) {
  std::uint64_t number = stream.number;
  if (feed.confirmed != stream.end()) {
    const Kept& next = stream.kept[feed.confirmed - stream.first];
    number = next.number - next.message.count;
  }
  // A probe asks only about the batches that cannot be on their way through the carrier.
  std::uint64_t end = probe ? feed.confirmed : feed.sent;
  while (end < feed.sent && !is_on_carrier(stream.kept[end - stream.first].load, *feed.contact))
    ++end;
  if (probe && end == feed.confirmed && !feed.full && !feed.skipped) return;
  post_.add(feed.contact->peer, Sync{stream.serial, feed.confirmed, end, number,
                                     probe ? feed.probe : 0, stream.closed});
}

// --- Sending ---

bool Sender::has_room(const Stream& stream) const {
  const Config& config = core_.config;
  const auto has_room_for = [&](const Feed& feed) {
    const Contact& member = *feed.contact;
    if (member.silent || feed.pacing == Pacing::lagging) return true;
    const std::size_t in_flight = stream.cost_from(feed.confirmed);
    if (feed.full || in_flight * busy_streams_ >= config.window_budget / 2) return false;
    // While the carrier is the limit, its groups take turns.
    if (in_flight != 0 && stream.kept.back().load != 0 && core_.events.carrier()->is_backlogged())
      return false;
    if (in_flight < config.window_usual / 2) return true;
    const auto trip = static_cast<std::size_t>(member.round_trip.count());
    return in_flight < std::min(trip * window_bytes_per_microsecond, config.window_max) &&
           core_.pastry.backlog(member.peer) < link_queue_max(config, in_flight);
  };
  return kept_cost_ < config.pending_bytes_max && std::ranges::all_of(stream.feeds, has_room_for);
}

// On one machine, a message that has been written is in its receiver's socket. The receipt of the
// member that was written to last is then enough, and the others need not wake this node.
PeerRef Sender::choose_witness(const Stream& stream) const {
  PeerRef witness;
  for (const Feed& feed : stream.feeds) {
    const Contact& member = *feed.contact;
    if (member.remote || member.peer == core_.self || member.overdue) continue;
    if (feed.pacing == Pacing::lagging) continue;
    if (member.bytes > bundle_bytes) return {};
    witness = member.peer;
  }
  return witness;
}

bool Sender::awaits(const Kept& batch, const Contact& contact) const noexcept {
  return (batch.message.flags & Batch::unhurried) == 0 && contact.peer != core_.self &&
         (contact.remote || !batch.witness || batch.witness == contact.peer);
}

void Sender::send(Stream& stream, Outgoing&& message) {
  const std::size_t size = message.body.size();
  const std::size_t cost = credit_cost(message);
  core_.counters.loan_messages += message.count;
  last_bytes_ -= stream.last.body.size();
  stream.last = {last_bytes_ + size <= core_.config.last_bytes_max ? message.body : Buffer(),
                 message.count};
  last_bytes_ += stream.last.body.size();
  stream.last_id = message.last_id;
  stream.last_chain = message.chain;
  stream.number += message.count;

  if (stream.kept.empty()) ++busy_streams_;
  if (stream.kept.full()) stream.kept.set_capacity(2 * stream.kept.size() + 1);
  stream.kept.push_back(
      {std::move(message), stream.number, stream.reign, stream.cost,
       size <= bundled_body_max && bundled_.empty() ? choose_witness(stream) : PeerRef{}});
  stream.cost += cost;
  kept_cost_ += cost;
  if (stream.is_wide) offer_to_carrier(stream);
  const MonoTime now = core_.now();
  for (Feed& feed : stream.feeds) {
    if (feed.contact->batches++ == 0) feed.contact->advanced_at = now;
    feed.contact->bytes += size;
    if (feed.pacing == Pacing::lagging) {
      transmit_to_lagging(stream, feed);
      continue;
    }
    feed.contact->probe.sent(feed.contact->passed + feed.contact->batches, now);
    if (!feed.contact->silent) transmit(stream, feed);
  }
  if (check_at_ == never) check_at_ = core_.start_timer(now + receipt_time_min);
  settle(stream);
}

Batch Sender::batch_of(const Stream& stream, std::uint64_t index, std::uint32_t flags) {
  const Kept& kept = stream.kept[index - stream.first];
  const Outgoing& message = kept.message;
  return {.serial = stream.serial,
          .index = index,
          .number = kept.number,
          .reign = kept.reign,
          .last_id = message.last_id,
          .count = message.count,
          .flags = stream.flags | message.flags | flags,
          .size = message.body.size(),
          .chain = message.chain};
}

// For the newest batch.
void Sender::offer_to_carrier(Stream& stream) {
  boost::container::small_vector<PeerRef, 32> peers;
  for (const Feed& feed : stream.feeds) {
    if (!feed.contact->remote || feed.pacing == Pacing::lagging) continue;
    if (feed.pacing == Pacing::dropping) crowding_of(core_).note_dropping(feed.contact->peer);
    peers.push_back(feed.contact->peer);
  }
  Kept& kept = stream.kept.back();
  LoanCarrier* carrier = core_.events.carrier();
  if (!carrier || !carrier->takes({peers.data(), peers.size()}, kept.message.body.size())) return;
  const Buffer& record = encoder_.encode(batch_of(stream, stream.end() - 1, Batch::chained));
  kept.load = carrier->add_record(record.view(), kept.message.body.view());
}

bool Sender::is_on_carrier(std::uint64_t load, const Contact& member) const {
  const LoanCarrier* carrier = load != 0 && member.takes_chains ? core_.events.carrier() : nullptr;
  return carrier && carrier->will_bring(member.peer, load);
}

void Sender::transmit(const Stream& stream, Feed& feed) {
  Contact& member = *feed.contact;
  if (feed.carried && !is_on_carrier(UINT64_MAX, member)) {
    feed.carried = false;
    feed.sent = feed.confirmed;
  }
  for (; feed.sent < stream.end(); ++feed.sent) {
    const Kept& kept = stream.kept[feed.sent - stream.first];
    const Outgoing& message = kept.message;
    if (is_on_carrier(kept.load, member)) {
      feed.carried = true;
      continue;
    }
    const Batch batch = batch_of(
        stream, feed.sent,
        (awaits(kept, member) ? 0 : Batch::unhurried) | (member.takes_chains ? Batch::chained : 0));
    const Buffer& record = encoder_.encode(batch);
    if (member.peer != core_.self) core_.counters.multicasts_sent += message.count;
    // A full link takes turns among groups, and all bundles together would get one group's share.
    if (batch.size > bundled_body_max ||
        (bundled_.empty() && busy_streams_ < bundled_from_streams) ||
        (member.remote && core_.pastry.backlog(member.peer) > bundle_bytes)) {
      post_.send(member.peer, wire::LoanData{record, message.body, stream.group});
      continue;
    }
    member.bundle.add_encoded(record.view(), message.body.view());
    if (member.bundle.size() >= bundle_bytes) send_bundle(member);
    if (bundled_.empty()) core_.events.request_end_of_turn();
    if (!std::exchange(member.bundled, true)) bundled_.push_back(&member);
  }
}

// For the newest batch. As in a tree, the link's backlog has a limit.
void Sender::transmit_to_lagging(Stream& stream, Feed& feed) {
  const Outgoing& message = stream.kept.back().message;
  const Batch batch =
      batch_of(stream, stream.end() - 1, Batch::unhurried | Batch::chained | Batch::skips);
  if (feed.skipped) core_.counters.congestion_drops += message.count;
  feed.has_omitted |= feed.skipped;
  get_or_make(stream.newest) = {batch, message.body};
  advance(stream, feed, stream.end());
  feed.skipped = true;
  if (core_.pastry.backlog(feed.contact->peer) > core_.config.lagging_backlog_max) return;
  core_.counters.multicasts_sent += message.count;
  send_skipped(stream, feed);
}

// The newest batch reveals the loss of those that were left out before it.
void Sender::send_skipped(const Stream& stream, Feed& feed) {
  if (!std::exchange(feed.skipped, false)) return;
  auto [batch, body] = *stream.newest;
  if (std::exchange(feed.has_omitted, false)) batch.flags |= Batch::after_congestion;
  post_.send(feed.contact->peer, wire::LoanData{encoder_.encode(batch), body, stream.group});
}

void Sender::send_bundle(Contact& contact) {
  if (contact.bundle.size() != 0) post_.send(contact.peer, contact.bundle.finish());
}

void Sender::send_bundles() {
  for (Contact* contact : bundled_) {
    contact->bundled = false;
    send_bundle(*contact);
  }
  bundled_.clear();
}

// --- Receipts ---

// Returns the bytes of the batches that it has passed.
std::size_t Sender::advance(const Stream& stream, Feed& feed, std::uint64_t next) {
  std::size_t bytes = 0;
  feed.contact->passed += next - feed.confirmed;
  if (feed.pacing != Pacing::lagging)
    feed.contact->probe.confirmed(feed.contact->passed, core_.now());
  for (; feed.confirmed < next; ++feed.confirmed, --feed.contact->batches)
    bytes += stream.kept[feed.confirmed - stream.first].message.body.size();
  feed.contact->bytes -= bytes;
  feed.sent = std::max(feed.sent, feed.confirmed);
  return bytes;
}

void Sender::on_receipt(Stream& stream, PeerRef from, const Receipt& receipt) {
  Feed* feed = stream.find(from);
  if (!feed || receipt.next > stream.end() || receipt.next < feed->confirmed) return;
  if (receipt.next > feed->confirmed) {
    feed->contact->confirmed_bytes += advance(stream, *feed, receipt.next);
    feed->contact->advanced_at = core_.now();
    feed->contact->overdue = false;
  }
  feed->full = receipt.full;
  if (feed->pacing != Pacing::lagging) feed->skipped = false;
  if (receipt.failed_probe == feed->probe) {
    ++core_.counters.publish_retries;
    ++feed->probe;
    feed->sent = feed->confirmed;
  }
  transmit(stream, *feed);
  settle(stream);
}

void Sender::settle(Stream& stream) {
  for (; stream.completed < stream.end(); ++stream.completed) {
    Kept& batch = stream.kept[stream.completed - stream.first];
    const auto is_awaited = [&](const Feed& feed) {
      return feed.confirmed <= stream.completed && !feed.contact->overdue &&
             awaits(batch, *feed.contact);
    };
    if (std::ranges::any_of(stream.feeds, is_awaited)) break;
    complete(stream, batch.message, {});
  }
  const auto needs_oldest = [&](const Feed& feed) {
    return feed.confirmed == stream.first &&
           (!feed.contact->silent ||
            (stream.cost_from(stream.first) < core_.config.lagging_backlog_max &&
             kept_cost_ < core_.config.window_budget));
  };
  while (stream.first < stream.completed && std::ranges::none_of(stream.feeds, needs_oldest))
    drop_oldest(stream);
}

void Sender::drop_oldest(Stream& stream) {
  const Outgoing& oldest = stream.kept.front().message;
  for (Feed& feed : stream.feeds) {
    if (feed.confirmed != stream.first) continue;
    if (feed.sent == stream.first) core_.counters.congestion_drops += oldest.count;
    advance(stream, feed, stream.first + 1);
    feed.skipped = true;
  }
  kept_cost_ -= credit_cost(oldest);
  stream.kept.pop_front();
  ++stream.first;
  if (stream.kept.empty()) --busy_streams_;
}

void Sender::complete(const Stream& stream, Outgoing& message, errc result) {
  prefetch_target(message.done);
  prefetch_target(message.on_wait, 192);  // it refers to the observer that `done` reports to
  message.on_wait = nullptr;
  if (finished_.empty()) core_.upcalls.call([this] { report(); });
  finished_.push_back({std::exchange(message.done, nullptr), message.last_id - message.count + 1,
                       message.offset, message.count, stream.root, result});
}

void Sender::report() {
  PublishOutcome outcome;
  outcome.id = core_.next_message_id(0);
  std::vector<Finished> reported = std::exchange(finished_, {});
  for (const Finished& finished : reported) {
    outcome.error.clear();
    if (finished.result != errc{}) outcome.error = finished.result;
    outcome.id.sequence = finished.first_id;
    outcome.root = finished.root;
    outcome.offset = finished.offset;
    outcome.count = finished.count;
    finished.done(outcome);
  }
  reported.clear();
  if (finished_.empty() && reported.capacity() <= 64) finished_.swap(reported);
}

// --- The end ---

void Sender::hurry(const Stream& stream) {
  for (const Feed& feed : stream.feeds)
    if (feed.confirmed != stream.end()) sync(stream, feed, false);
}

bool Sender::has_slow_minority(const Stream& stream) {
  const auto slow = static_cast<std::size_t>(
      std::ranges::count_if(stream.feeds, [](const Feed& feed) { return feed.contact->slow; }));
  return slow != 0 && 2 * slow <= stream.feeds.size();
}

bool Sender::is_drained(const Stream& stream) {
  const bool passes_slow = has_slow_minority(stream);
  return std::ranges::all_of(stream.feeds, [&](const Feed& feed) {
    return feed.confirmed == stream.end() || feed.contact->silent ||
           (passes_slow && feed.contact->slow);
  });
}

void Sender::close(Stream& stream, errc result) {
  stream.closed = true;
  for (Feed& feed : stream.feeds) {
    transmit(stream, feed);
    sync(stream, feed, false);
  }
  for (; stream.completed < stream.end(); ++stream.completed)
    complete(stream, stream.kept[stream.completed - stream.first].message, result);
}

void Sender::release(Stream& stream) {
  while (!stream.feeds.empty()) remove_member(stream, stream.feeds.back().contact->peer);
  last_bytes_ -= std::exchange(stream.last, {}).body.size();
}

// --- Time ---

Sender::Contact& Sender::contact(PeerRef peer) {
  const auto [found, is_new] = contacts_.try_emplace(peer, Contact{peer});
  if (is_new) measure(found->second);
  return found->second;
}

void Sender::measure(Contact& contact) {
  if (contact.peer == core_.self) return;
  const wire::LinkStatus link = core_.pastry.link_status(contact.peer);
  const PeerTable& peers = core_.env.peers();
  contact.round_trip =
      std::max(link.round_trip, core_.pastry.round_trip(contact.peer).value_or(Duration::zero()));
  contact.remote |= is_remote(core_.config, link, peers[core_.self], peers[contact.peer]);
}

void Sender::heard_from(PeerRef peer) {
  if (Contact* known = find_mapped(contacts_, peer)) {
    known->quiet_reviews = 0;
    known->silent = false;
  }
}

bool Sender::check_receipts() {
  const MonoTime now = core_.now();
  bool any = false;
  check_at_ = never;
  for (auto& [peer, contact] : contacts_) {
    const bool may_be_late = contact.may_drop && contact.batches != 0 && !contact.silent;
    if (may_be_late) check_at_ = now + receipt_time_min / 2;
    any |= may_be_late && contact.probe.waited(now) > ReceiverPace::grace;
    if (contact.batches == 0 || contact.overdue) continue;
    const MonoTime due = contact.advanced_at + receipt_time(contact.round_trip, contact.bytes);
    // Carried batches may not even have left this node.
    any |= contact.overdue = now >= due && !is_on_carrier(UINT64_MAX, contact);
    if (!contact.overdue) check_at_ = now + receipt_time_min / 2;
  }
  return any;
}

wire::Peers Sender::pass_over_late_members(Stream& stream) {
  wire::Peers lagging;
  ReceiverPace pace(core_.now());
  for (const Feed& feed : stream.feeds) {
    if (feed.contact->peer != core_.self) pace.add(feed.contact->probe, feed.contact->remote);
  }
  for (Feed& feed : stream.feeds) {
    const Contact& member = *feed.contact;
    const bool is_behind = feed.pacing == Pacing::dropping && feed.confirmed != stream.end();
    if (!is_behind || member.peer == core_.self || member.silent ||
        !pace.is_late(member.probe, member.remote, member.round_trip))
      continue;
    ++core_.counters.children_lagging;
    lagging.push_back(member.peer);
    if (LoanCarrier* carrier = core_.events.carrier()) carrier->exclude(member.peer);
    transmit(stream, feed);
    feed.pacing = Pacing::lagging;
    feed.calm_reviews = 0;
    feed.full = false;
    feed.skipped = false;
    advance(stream, feed, stream.end());
  }
  settle(stream);
  return lagging;
}

bool Sender::has_lagging_backlog(const Stream& stream) const {
  return std::ranges::any_of(stream.feeds, [&](const Feed& feed) {
    return feed.pacing == Pacing::lagging && feed.calm_reviews == 0 && !feed.contact->silent;
  });
}

void Sender::review_lagging(const Stream& stream, Feed& feed) {
  const PeerRef peer = feed.contact->peer;
  if (core_.pastry.backlog(peer) <= core_.config.lagging_backlog_max) send_skipped(stream, feed);
  if (feed.skipped || core_.pastry.group_backlog(peer, stream.group) != 0) {
    feed.calm_reviews = 0;
    return;
  }
  // A connection that broke may have lost the last batches.
  sync(stream, feed, false);
  const unsigned recovery = post_.reviews_in(core_.config.flow.recovery_time);
  if (++feed.calm_reviews < std::min<unsigned>(recovery, UINT8_MAX)) return;
  feed.pacing = Pacing::dropping;
  feed.contact->probe = {};
}

bool Sender::review_contacts() {
  send_bundles();
  const unsigned silent_after =
      post_.reviews_in(std::max(core_.config.flow.period, core_.config.heartbeat_interval));
  for (auto& [peer, contact] : contacts_) {
    // Answers can queue behind data on a slow link.
    if (++contact.quiet_reviews > silent_after && !contact.silent &&
        (contact.quiet_reviews > 4 * silent_after || !core_.pastry.link_is_alive(peer)))
      contact.silent = contact.overdue = true;
    if (contact.batches == 0 && !contact.silent) contact.overdue = false;
    measure(contact);
    review_rate(contact);
  }
  std::erase_if(contacts_, [&](const auto& entry) {
    return entry.second.feeds == 0 && entry.second.quiet_reviews > silent_after;
  });
  return !contacts_.empty();
}

void Sender::review_rate(Contact& contact) {
  const FlowOptions& flow = core_.config.flow;
  const LoanCarrier* carrier = core_.events.carrier();
  if (contact.bytes < flow.min_bytes / 2 || contact.silent ||
      (carrier && carrier->paces(contact.peer)) || crowding_of(core_).excuses(contact.peer)) {
    contact.congested_reviews = 0;
    contact.slow = false;
    return;
  }
  if (contact.congested_reviews++ % std::max(post_.reviews_in(flow.period), 1U) != 0) return;
  const std::uint64_t sent = core_.pastry.link_status(contact.peer).bytes_sent;
  const std::uint64_t moved = std::max(std::exchange(contact.confirmed_bytes, 0),
                                       sent - std::exchange(contact.sent_before, sent));
  // A peer that has stopped answering is not slow, but about to be silent.
  contact.slow = contact.congested_reviews > 1 && moved < flow.min_bytes && moved != 0 &&
                 contact.quiet_reviews <= post_.reviews_in(3 * core_.config.heartbeat_interval / 2);
}

void Sender::review(Stream& stream) {
  for (Feed& feed : stream.feeds) {
    if (feed.contact->silent) continue;
    if (feed.pacing == Pacing::lagging) {
      review_lagging(stream, feed);
      continue;
    }
    const PeerRef peer = feed.contact->peer;
    // A probe is control traffic, and must not overtake the batches that it asks about.
    const bool probes = feed.confirmed < std::exchange(feed.reviewed, feed.sent) &&
                        !feed.contact->bundled &&
                        core_.pastry.group_backlog(peer, stream.group) == 0 &&
                        core_.pastry.group_backlog(peer, {}) == 0;
    if (probes || feed.full || feed.skipped) sync(stream, feed, probes);
    transmit(stream, feed);
  }
  settle(stream);
  if (stream.kept.empty() && stream.kept.capacity() > 3) stream.kept.set_capacity(3);
  for (const Kept& batch : stream.kept)
    if (batch.message.on_wait) batch.message.on_wait();
}

}  // namespace canopy::scribe::loan
