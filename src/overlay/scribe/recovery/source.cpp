#include "overlay/scribe/recovery/source.hpp"

#include <algorithm>

#include "base/find.hpp"
#include "overlay/scribe/common/housekeeping.hpp"

namespace canopy::scribe::recovery {
namespace {

constexpr std::size_t page_bytes_max = std::size_t{512} << 10;
// These two count reviews, of which there is one in each heartbeat interval.
constexpr unsigned ping_after = 2;
constexpr unsigned remind_after = 4;

}  // namespace

void Source::keep(wire::Publish& publish) {
  if (!is_recoverable(publish.name)) return;
  const auto flags =
      static_cast<std::uint16_t>((publish.in_filters ? KeptBatch::in_filters : 0) |
                                 (publish.in_routes ? KeptBatch::in_routes : 0) |
                                 (publish.ack == wire::AckMode::none ? KeptBatch::unconfirmed : 0));
  publish.chain = keep(publish.group, publish.id.sequence, publish.count, flags, publish.body);
  if (publish.chain && publish.proof) history_.find(publish.group)->proof = publish.proof;
}

wire::Chain Source::keep(const Id& group, std::uint64_t last_id, std::uint32_t count,
                         std::uint16_t flags, const Buffer& body) {
  if (!context_.core.config.maintenance) return {};
  const MonoTime now = context_.now();
  if (review_at_ == never) review_at_ = context_.core.start_timer(now + context_.heartbeat());
  return history_.add(group, last_id, count, flags, body.view(), now);
}

void Source::sent_through(const Id& group, PeerRef root) {
  SendHistory::Stream* stream = history_.find(group);
  if (stream == nullptr || !root) return;
  stream->root = root;
  if (root != context_.core.self) watched_[root] = 0;
}

// Returns the highest index that a page may contain. A publish that still waits for its root may
// yet be refused.
std::uint64_t Source::settled_index(const Id& group, const SendHistory::Stream& stream) const {
  const wire::Publish* pending = context_.host.oldest_pending(group);
  if (pending == nullptr || pending->stored) return stream.newest.index;
  return pending->chain.stream == stream.number ? pending->chain.index - pending->count : 0;
}

std::optional<Mark> Source::mark_of(const Id& group) {
  const SendHistory::Stream* stream = history_.find(group);
  if (stream == nullptr) return std::nullopt;
  Mark mark{context_.core.next_message_id(0), stream->newest.index,
            age_of(stream->newest.sent_at, context_.now())};
  mark.stream.sequence = stream->number;
  if (!stream->failed.empty() && stream->failed.back().last == mark.index)
    mark.index = stream->failed.back().after;
  return mark;
}

std::optional<Mark> Source::answered_mark_of(const Id& group) {
  std::optional<Mark> mark = mark_of(group);
  if (mark) mark->index = context_.host.answered_index(group, {mark->stream.sequence, mark->index});
  return mark;
}

bool Source::is_awaited_by_member() {
  for (const auto& [id, stream] : history_.streams())
    if (is_awaited_by_member(id)) return true;
  return false;
}

bool Source::is_awaited_by_member(const Id& id) {
  const auto* stream = history_.find(id);
  const MonoTime recently = context_.now() - context_.core.config.outage_max() / 3;
  if (stream == nullptr || stream->newest.sent_at < recently) return false;
  const Group* group = context_.table.find(id);
  if (group == nullptr || !group->is_member() || stream->newest.sent_at < group->recovery.joined_at)
    return false;
  if (context_.host.oldest_pending(id) != nullptr) return true;
  // No inbox tells what has arrived, so a recent message is taken to be on its way.
  if (!group->recovers()) return stream->newest.sent_at > context_.now() - context_.heartbeat() / 4;
  const Mark mark = mark_of(id).value();
  const Inbox::Stream* had =
      group->recovery.inbox ? group->recovery.inbox->find(mark.stream) : nullptr;
  return (had != nullptr ? had->index : 0) < mark.index;
}

// --- Fetches ---

bool Source::is_fetch_unfinished() const {
  return std::ranges::any_of(next_fetch_by_,
                             [this](const auto& group) { return context_.now() < group.second; });
}

// Only the group's root may have the messages. The answer to any other peer is therefore routed to
// the group's id, so that nobody can read the history out by asking.
void Source::on_fetch(PeerRef from, const Fetch& fetch) {
  Environment& core = context_.core;
  const wire::MessageId self = core.next_message_id(0);
  if (fetch.stream.publisher != self.publisher) return;
  const SendHistory::Stream* stream = history_.find(fetch.group);
  const bool is_direct = from && (from == core.self || (stream != nullptr && from == stream->root));
  const PeerRef hop = is_direct ? from : core.pastry.next_hop(fetch.group);
  // A member repeats its fetch for as long as the page waits for a link.
  const MonoTime repeated_by = context_.now() + 2 * context_.retry_time(0);
  if (hop && is_being_answered(context_, hop, fetch)) {
    if (MonoTime* expected = find_mapped(next_fetch_by_, fetch.group))
      *expected = std::max(*expected, repeated_by);
    return;
  }
  // This stands if the stream has expired, or belongs to an earlier process of this peer.
  Page page = Page::all_lost(fetch);
  if (stream != nullptr && same_publisher(fetch.stream, self) &&
      stream->number == fetch.stream.sequence) {
    const std::uint64_t until = std::min(fetch.until, settled_index(fetch.group, *stream));
    page = SendHistory::read(*stream, fetch.after, until,
                             std::min(page_bytes_max, core.config.body_max), context_.now());
    // It asks for the next page when this one has crossed all links, and its subscribers have room.
    const MonoTime continued_by = context_.now() + fetching_heartbeats * context_.heartbeat();
    next_fetch_by_[fetch.group] = page.end < until ? continued_by : repeated_by;
    page.stream = fetch.stream;
    for (KeptBatch& batch : page.batches)
      batch.position = context_.host.position_of(fetch.group, batch);
    if (const MonoTime sealed_at = core.events.sealed_at(fetch.group); sealed_at != MonoTime::min())
      page.sealed_age_ms = age_of(sealed_at, context_.now());
    needed_until_ = context_.now() + context_.retry_time(0);
  }
  // Nothing in the range is settled yet. The asker will repeat its fetch.
  if (page.end <= page.after) return;
  if (!page.batches.empty()) fetched_at_ = context_.now();
  for (const KeptBatch& batch : page.batches) core.counters.messages_resent += batch.count;
  wire::RecoveryData data{fetch.group, encode(page), core.self};
  if (stream != nullptr) data.proof = stream->proof;
  if (is_direct) {
    context_.send(from, std::move(data));
  } else {
    context_.route(std::move(data));
  }
}

// --- Roots that fail ---

// A new batch resets the root's count, so the answer to an earlier ping does not end the watch.
void Source::on_pong(PeerRef root) {
  const auto found = watched_.find(root);
  if (found != watched_.end() && found->second >= ping_after) watched_.erase(found);
}

// The next review checks the root, however recent its latest batch is.
void Source::unreachable(PeerRef peer) {
  if (const auto found = watched_.find(peer); found != watched_.end())
    found->second = std::max(found->second, ping_after);
}

// Whether the peer may have had the stream in its ledger. Besides the root that acknowledged last,
// that can be a peer closer to the group's id, to which that root may have handed over.
bool Source::may_have_served(PeerRef peer, const Id& group,
                             const SendHistory::Stream& stream) const {
  if (!stream.root || stream.root == peer) return stream.root == peer;
  const PeerTable& peers = context_.table.peers();
  return !context_.core.pastry.leaf_set().full() &&
         closer_to(group, peers.id(peer), peers.id(stream.root));
}

void Source::peer_failed(PeerRef peer) {
  watched_.erase(peer);
  // A root that leaves hands its ledgers over.
  if (context_.core.pastry.has_left(peer)) return;
  for (const auto& [group, stream] : history_.streams()) {
    if (!may_have_served(peer, group, stream) || reminders_.contains(group)) continue;
    context_.core.start_timer(reminders_, group, context_.now());
    if (stream.newest.sent_at + remind_after * context_.heartbeat() > context_.now())
      needed_until_ = context_.now() + remind_after * context_.heartbeat();
  }
}

void Source::review_roots() {
  wire::Peers silent;
  for (auto& [root, reviews] : watched_) {
    ++reviews;
    if (reviews < ping_after) continue;
    if (reviews >= remind_after || context_.is_mute(root)) {
      silent.push_back(root);
    } else {
      context_.send(root, {.body = encode(Ping{}), .urgent = true});
    }
  }
  for (const PeerRef root : silent) {
    watched_.erase(root);
    peer_failed(root);
  }
}

// A reminder is repeated, ever less often, until a root answers or the stream expires.
void Source::remind(const Id& group) {
  const std::optional<Mark> mark = mark_of(group);
  if (!mark || context_.core.departing) return;
  context_.route({.group = group,
                  .body = encode(Reminder{*mark}),
                  .origin = context_.core.self,
                  .proof = history_.find(group)->proof});
  reminders_.schedule(group, context_.now() + 2 * context_.retry_time(reminders_.size()) +
                                 std::chrono::milliseconds(mark->age_ms / 8));
}

void Source::on_reminded(PeerRef root, const Id& group) {
  if (!reminders_.contains(group)) return;
  reminders_.cancel(group);
  sent_through(group, root);
  if (reminders_.size() == 0)
    needed_until_ = std::min(needed_until_, context_.now() + context_.retry_time(0));
}

void Source::tick() {
  const MonoTime now = context_.now();
  for (const Id& group : reminders_.take_due(now)) remind(group);
  if (now < review_at_) return;
  review_roots();
  std::erase_if(next_fetch_by_, [&](const auto& group) {
    return group.second + fetching_heartbeats * context_.heartbeat() < now;
  });
  // On a slow link, catching up can take longer than the outage. Expiry therefore pauses while
  // members fetch, for up to one retention time. The history's budget still holds.
  const bool is_fetched_from = now < fetched_at_ + fetching_heartbeats * context_.heartbeat();
  if (!is_fetched_from || now >= expired_at_ + context_.core.config.retention) {
    expired_at_ = now;
    history_.expire(now,
                    [this](const Id& id) { return context_.host.oldest_pending(id) != nullptr; });
  }
  review_at_ = history_.streams().empty() && watched_.empty() ? never : now + context_.heartbeat();
}

}  // namespace canopy::scribe::recovery
