#include "node/links/links.hpp"

#include <algorithm>

#include <boost/asio/post.hpp>

#include <canopy/error.hpp>

#include "base/assert.hpp"
#include "base/options/option_value.hpp"
#include "io/clock.hpp"
#include "io/log.hpp"
#include "overlay/wire/codec.hpp"
#include "overlay/wire/split.hpp"

namespace canopy::net {

namespace asio = boost::asio;
using boost::system::error_code;

namespace {

constexpr Duration sweep_interval_max = std::chrono::seconds(2);  // notices an outage in time
constexpr Duration idle_before_eviction = std::chrono::seconds(1);
// A busy peer's turns are long. If each took one connection, callers would time out and dial again.
constexpr unsigned accepts_per_turn = 64;
// Within one machine, each write wakes its reader, so a write takes a publisher's whole window.
constexpr std::size_t local_write_bytes_max = std::size_t{1} << 20;

// Larger bulk messages are sent in fragments.
std::size_t whole_bytes_max(const Link& link) {
  const bool slow = link.budget() < SendBudget::bytes_max;
  return slow ? 3 * link.budget() : SIZE_MAX;
}

std::optional<wire::Message> next_message(const Link& link, Outbox& outbox) {
  const Fragmenter& large = link.use.large_frame;
  return large.bytes_left() != 0 ? outbox.pop_beside(large.lane(), whole_bytes_max(link))
                                 : outbox.pop();
}

Disconnect reason_of(StreamEnd::Kind kind) {
  switch (kind) {
    case StreamEnd::Kind::closed: return Disconnect::closed;
    case StreamEnd::Kind::malformed: return Disconnect::malformed;
    case StreamEnd::Kind::truncated:
    case StreamEnd::Kind::silent:
    case StreamEnd::Kind::failed: return Disconnect::broken;
  }
  return Disconnect::broken;
}

}  // namespace

Links::Links(asio::io_context& io, PeerTable& peers, LinkEvents& events, wire::Hello self,
             const LinkOptions& options, std::uint64_t seed)
    : io_(io),
      peers_(peers),
      events_(events),
      self_(std::move(self)),
      options_(options),
      random_(seed),
      book_(peers_, options_.outbox, counters_.dropped_full),
      dialer_(io, options_.dial),
      sweep_timer_(io),
      outage_timer_(io),
      shutdown_timer_(io) {}

Links::~Links() {
  for (const auto& [number, link] : links_) link->abandon();
}

Endpoint Links::listen(const Endpoint& where) {
  listener_ = std::make_unique<TcpListener>(
      io_, where, [this](asio::ip::tcp::socket socket) { accepted(std::move(socket)); }, "--listen",
      accepts_per_turn);
  return listener_->endpoint();
}

void Links::set_self(wire::Hello self) {
  CANOPY_ASSERT(self.peer.id == self_.peer.id);
  self_ = std::move(self);
}

void Links::use_tls(std::shared_ptr<const TlsCredentials> credentials, bool required) {
  tls_.configure(std::move(credentials), required);
  may_have_untrusted_links_ = true;
  asio::post(io_, guarded([this] { recheck_certificates(); }));
}

// --- sending ---

void Links::send(PeerRef to, wire::Message message) {
  const auto traffic = wire::traffic_class(message);
  PeerEntry* entry = shutting_down_ ? nullptr : book_.find(to);
  if (!entry || !entry->link) {
    const PeerDescriptor& peer = peers_[to];
    const PeerEntry* other = book_.linked(peer.id);
    const bool stale = !peers_.contains(to) || (other && other->incarnation > peer.incarnation);
    const bool full = !entry && book_.size() >= options_.peers_max;
    if (shutting_down_ || stale || full || peer.id == self_.peer.id) {
      if (full && !shutting_down_) ++counters_.peers_over_limit;
      ++counters_.dropped_unreachable.of(traffic);
      const char* why = stale ? "the peer has restarted" : "too many peers at once";
      if (stale || full)
        asio::post(io_, guarded([this, to, why] { events_.unreachable(to, why); }));
      return;
    }
    if (!entry) entry = &book_.get(to);
  }
  entry->outbox.push(std::move(message));
  if (entry->link)
    entry->link->wake();
  else
    dial_if_due(*entry);
}

void Links::link_gather(Link& link, WriteBatch& batch) {
  PeerEntry* entry = link.use.entry;
  if (!entry || entry->link.get() != &link) return;
  // What is sent on a link that is about to give way could come too late.
  if (entry->greeting && own_dial_survives(self_.peer.id, entry->id)) return;
  Outbox& outbox = entry->outbox;
  const std::size_t bytes_max = link.leaves_machine() ? link.budget() : local_write_bytes_max;
  const auto has_room = [&] { return !batch.full(bytes_max); };
  Fragmenter& large = link.use.large_frame;
  while (has_room()) {
    const auto message = next_message(link, outbox);
    if (!message) break;
    gather_message(link, *message, batch);
  }
  if (large.bytes_left() != 0) batch.add(large.next(link.budget()));
  link.use.bytes_sent += batch.bytes();
  if (!batch.empty()) link.use.last_used = mono_now();
  if (!batch.empty() && link.round_trip() >= wire::distant_round_trip)
    distant_used_at_ = link.use.last_used;
  if (shutting_down_ && has_room() && outbox.empty()) link.leave();
}

bool Links::link_has_more(Link& link) {
  const LinkUse& use = link.use;
  return shutting_down_ || use.large_frame.bytes_left() != 0 ||
         (use.entry && !use.entry->outbox.empty());
}

bool Links::has_distant_traffic() const {
  return mono_now() < distant_used_at_ + options_.idle_time_max;
}

void Links::gather_message(Link& link, const wire::Message& message, WriteBatch& batch) {
  const bool large = link.leaves_machine() &&
                     wire::traffic_class(message) == wire::TrafficClass::bulk &&
                     wire::size_estimate(message) > whole_bytes_max(link);
  auto frame = large
                   ? wire::encode(message, peers_, options_.frame_bytes_max)
                   : wire::encode(message, peers_, link.use.send_groups, options_.frame_bytes_max);
  if (frame && large)
    link.use.large_frame.start(std::move(*frame), wire::lane_of(message));
  else if (frame)
    batch.add(*frame);
  else if (++counters_.not_encodable, log_.allow())
    log::error("a {} for {} exceeds a limit of the protocol and is dropped",
               wire::type_name(message), peers_[link.use.peer].name);
}

// --- receiving ---

void Links::link_frame(Link& link, const wire::Frame& frame) {
  if (shutting_down_) return;
  link.use.last_used = std::max(link.use.last_used, link.read_at());
  auto message = wire::decode(frame, peers_, link.use.receive_groups);
  if (!message) {
    ++pool_->counters.malformed;
    return link.fail({StreamEnd::Kind::malformed, message.error().reason});
  }
  if (*message)
    events_.received(link.use.peer, std::move(**message));
  else
    ++counters_.unknown;
}

// --- the end of a link ---

void Links::link_lost(Link& link, const StreamEnd& end) {
  if (const TlsSession* session = link.tls()) {
    if (session->problem()) tls_.count(session->problem()->kind);
    if (session->unanswered() && link.side() == Link::Side::dialled && !shutting_down_ &&
        !tls_.required())
      return redial_without_tls(link);
  }
  const bool stranger = link.state() != Link::State::established;
  if (stranger && link.side() == Link::Side::accepted) ++counters_.handshakes_failed;
  if (end.kind != StreamEnd::Kind::closed && log_.allow())
    log::warn("link with {}: {}", format_endpoint(link.remote()), end.reason);
  PeerEntry* entry = link.use.entry;
  if (stranger) {
    if (PeerEntry* old = std::exchange(link.use.challenged, nullptr)) old->challenge.reset();
    if (link.side() == Link::Side::dialled)
      greeting_failed(link, end.kind == StreamEnd::Kind::silent ? errc::timed_out : errc::protocol,
                      end.reason);
    return;
  }
  if (!entry) return;
  if (end.kind != StreamEnd::Kind::closed && another_link(*entry, link)) report_lost_frames(link);
  if (entry->link.get() != &link) return;
  if (end.kind != StreamEnd::Kind::closed) ++counters_.lost;
  lose_link(*entry, link.use.given_up ? Disconnect::stalled : reason_of(end.kind));
}

void Links::lose_link(PeerEntry& entry, Disconnect reason) {
  const auto link = std::exchange(entry.link, nullptr);
  --counters_.links;
  cancel_dial(entry);
  if (entry.challenge) return challenge_won(entry);
  if (const auto other = another_link(entry, *link)) {
    entry.link = other;
    ++counters_.links;
    return other->wake();
  }
  // Crossing dials: the other side has closed the one that gives way, and the
  // answer on the other is under way.
  if (entry.greeting && reason == Disconnect::closed) return;
  if (mono_now() - link->use.established_at >= options_.stable_after)
    entry.failures = 0;
  else if (reason != Disconnect::idle)
    ++entry.failures;
  entry.refused = false;
  if (entry.failures > 0) retry_later(entry);
  if (std::exchange(entry.announced, false)) events_.disconnected(entry.peer(), reason);
  if (entry.outbox.empty())
    erase_if_unused(entry);
  else
    dial_if_due(entry);
}

void Links::report_lost_frames(const Link& link) {
  if (!shutting_down_) events_.unreachable(link.use.peer, "one of its connections has broken");
}

std::shared_ptr<Link> Links::another_link(const PeerEntry& entry, const Link& lost) const {
  for (const auto& [number, link] : links_) {
    if (link.get() != &lost && link->use.entry == &entry &&
        link->state() == Link::State::established)
      return link;
  }
  return nullptr;
}

void Links::link_gone(Link& link) {
  end_handshake(link);
  const auto successor = link.use.successor.lock();
  if ((successor || link.use.is_renewed) && !link.was_read_to_end()) report_lost_frames(link);
  if (successor) successor->resume_reading();
  links_.erase(link.number());
  if (shutting_down_ && links_.empty()) end_shutdown();
}

void Links::erase_if_unused(PeerEntry& entry) {
  if (entry.link || entry.dial || entry.greeting || entry.challenge || entry.timer) return;
  if (!entry.outbox.empty()) return;
  for (const auto& [number, link] : links_) {
    if (link->use.entry == &entry) link->use.entry = nullptr;
  }
  book_.erase(entry);
}

// --- upkeep ---

// Room for one more, if need be by closing the link unused for longest.
bool Links::make_room_for_link() {
  if (counters_.links < options_.links_max) return true;
  PeerEntry* oldest = nullptr;
  book_.for_each([&](PeerEntry& entry) {
    if (!entry.link || !entry.outbox.empty()) return;
    if (oldest && oldest->link->use.last_used <= entry.link->use.last_used) return;
    if (!events_.wanted(entry.peer())) oldest = &entry;
  });
  if (!oldest || mono_now() - oldest->link->use.last_used < idle_before_eviction) return false;
  close_idle(*oldest);
  return true;
}

void Links::close_idle(PeerEntry& entry) {
  const auto link = entry.link;
  ++counters_.idle_closed;
  link->leave();
  lose_link(entry, Disconnect::idle);
}

// The peer may have renewed its certificate since the handshake. Unless the old one is revoked,
// the link therefore closes without losing messages, and the next handshake decides. A
// rotation affects all links of all peers, whose handshakes would time out if they came at once, so
// each sweep closes only some.
void Links::recheck_certificates() {
  if (!tls_.credentials() || shutting_down_) return;
  const bool expired_only = !std::exchange(may_have_untrusted_links_, false);
  std::size_t allowance = std::max<std::size_t>(4, links_.size() / 10);
  const WallTime now = wall_now();
  const auto links = links_;
  for (const auto& [number, link] : links) {
    const bool established = link->state() == Link::State::established;
    if (!link->tls() || (!established && link->state() != Link::State::deciding)) continue;
    if (expired_only && now <= link->tls()->peer_expiry()) continue;
    const auto problem = tls_.recheck(*link->tls(), now);
    if (!problem) continue;
    if (problem->kind == TlsProblem::Kind::revoked || !established) {
      tls_.count(problem->kind);
      link->fail({StreamEnd::Kind::failed, "TLS: " + problem->text});
    } else if (allowance == 0) {
      may_have_untrusted_links_ = true;
    } else {
      --allowance;
      log::info("closing the TLS link with {}: {}", peers_[link->use.peer].name,
                tls_.credentials()->secret_ids().empty()
                    ? problem->text
                    : "it began under a secret that has been removed, so a new link must follow");
      link->use.is_renewed = true;
      link->leave();
      PeerEntry* entry = link->use.entry;
      if (entry && entry->link == link) lose_link(*entry, Disconnect::idle);
    }
  }
}

void Links::sweep_later() {
  if (std::exchange(sweep_armed_, true)) return;
  const Duration shortest = std::min(options_.idle_time_max, options_.stall_time_max);
  sweep_timer_.expires_after(std::min(shortest / 2, sweep_interval_max));
  sweep_timer_.async_wait(guarded([this](error_code error) {
    if (!error) sweep();
  }));
}

void Links::sweep() {
  sweep_armed_ = false;
  recheck_certificates();
  check_for_outages();
  if (const auto suppressed = log_.take_suppressed())
    log::warn("{} more link messages were not logged", suppressed);
  const MonoTime now = mono_now();
  std::vector<PeerEntry*> idle;
  std::vector<std::shared_ptr<Link>> stalled;
  book_.for_each([&](PeerEntry& entry) {
    if (!entry.link) return;
    const Link& link = *entry.link;
    if (link.stalled_since() != never && now - link.stalled_since() >= options_.stall_time_max)
      stalled.push_back(entry.link);
    else if (now - link.use.last_used >= options_.idle_time_max && entry.outbox.empty() &&
             !entry.challenge && !events_.wanted(entry.peer()))
      idle.push_back(&entry);
  });
  for (PeerEntry* entry : idle) close_idle(*entry);
  for (const auto& link : stalled) {
    ++counters_.stalled;
    link->use.given_up = true;
    link->fail({StreamEnd::Kind::failed, "the peer has stopped reading"});
  }
  if (counters_.links > 0) sweep_later();
}

PeerRef Links::linked_peer(const Id& id) const {
  const PeerEntry* entry = book_.linked(id);
  return entry ? entry->link->use.peer : PeerRef();
}

bool Links::has_link(PeerRef peer) {
  const PeerEntry* entry = book_.find(peer);
  return entry && entry->link;
}

std::size_t Links::queued_bytes(PeerRef peer) {
  const PeerEntry* entry = book_.find(peer);
  if (!entry) return 0;
  return entry->outbox.bytes() + (entry->link ? entry->link->use.large_frame.bytes_left() : 0);
}

std::size_t Links::queued_bytes(PeerRef peer, const Id& lane) {
  const PeerEntry* entry = book_.find(peer);
  if (!entry) return 0;
  const Fragmenter* large = entry->link ? &entry->link->use.large_frame : nullptr;
  return entry->outbox.lane_bytes(lane) +
         (large && large->lane() == lane ? large->bytes_left() : 0);
}

wire::LinkStatus Links::status(PeerRef peer) {
  const PeerEntry* entry = book_.find(peer);
  if (entry && !entry->link && entry->greeting)
    return {.round_trip = entry->greeting->socket_round_trip()};
  if (!entry || !entry->link) return {.refused = entry && entry->refused};
  return {.bytes_sent = entry->link->use.bytes_sent,
          .remote = entry->link->leaves_machine(),
          .round_trip = entry->link->round_trip()};
}

// The counts go on across links. Otherwise a frame that was lost with one link would seem to be
// waiting on the next.
wire::LinkProgress Links::progress(PeerRef peer) {
  PeerEntry* entry = book_.find(peer);
  if (!entry || !entry->link) return {};
  std::optional<std::uint64_t>& base = entry->link->use.bytes_before;
  if (!base) base = entry->bytes_committed;
  wire::LinkProgress progress = entry->link->progress();
  progress.delivered += *base;
  entry->bytes_committed = progress.committed += *base;
  return progress;
}

LinkCounters Links::counters() const {
  LinkCounters counters = counters_;
  counters.stream = pool_->counters;
  counters.dial_attempts = dialer_.attempts_total();
  if (listener_) counters.accept_errors = listener_->accept_errors();
  counters.peers = book_.size();
  book_.for_each([&](const PeerEntry& entry) {
    if (entry.link && entry.link->tls()) ++counters.encrypted;
    if (entry.link && entry.link->uses_io_thread()) ++counters.on_io_threads;
    counters.queued_messages += entry.outbox.messages();
    counters.queued_bytes += entry.outbox.bytes();
  });
  return counters;
}

// --- shutdown ---

void Links::shutdown(std::function<void()> done) {
  if (std::exchange(shutting_down_, true)) return;
  shutdown_done_ = std::move(done);
  asio::post(io_, guarded([this] { begin_shutdown(); }));
}

void Links::begin_shutdown() {
  listener_.reset();
  std::vector<PeerEntry*> entries;
  book_.for_each([&](PeerEntry& entry) { entries.push_back(&entry); });
  for (PeerEntry* entry : entries) {
    cancel_dial(*entry);
    entry->timer.reset();
    entry->challenge.reset();
  }
  const auto links = links_;
  for (const auto& [number, link] : links) {
    const PeerEntry* entry = link->use.entry;
    const bool established = link->state() == Link::State::established;
    if (established && entry && entry->link == link)
      link->wake();
    else if (established)
      link->leave();
    else if (link->state() != Link::State::leaving)
      link->fail({StreamEnd::Kind::closed, "shutting down"});
  }
  if (links_.empty()) return end_shutdown();
  shutdown_timer_.expires_after(options_.drain_time_max);
  shutdown_timer_.async_wait(guarded([this](error_code error) {
    if (!error) end_shutdown();
  }));
}

void Links::end_shutdown() {
  shutdown_timer_.cancel();
  for (const auto& [number, link] : std::exchange(links_, {})) link->abandon();
  book_.for_each([this](PeerEntry& entry) {
    entry.link.reset();
    entry.outbox.drop_all(counters_.dropped_unreachable);
  });
  counters_.links = 0;
  if (const auto done = std::exchange(shutdown_done_, nullptr)) done();
}

}  // namespace canopy::net
