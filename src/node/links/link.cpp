#include "node/links/link.hpp"

#include <algorithm>
#include <utility>

#include <boost/asio/post.hpp>
#include <fmt/format.h>

#include "base/assert.hpp"
#include "io/clock.hpp"
#include "node/links/link_rules.hpp"
#include "node/links/local_access.hpp"
#include "node/links/tcp_state.hpp"

namespace canopy::net {
namespace {

constexpr Duration congestion_allowance = std::chrono::seconds(3);
constexpr Duration congested_silence_max = std::chrono::seconds(20);
// A link that writes less than this between two calls of follow_path() is not busy. It counts as
// quiet once it has not been busy for `quiet_after`.
constexpr std::uint64_t quiet_bytes_max = 1024;
constexpr Duration quiet_after = std::chrono::seconds(2);
constexpr Duration quiet_path_interval = std::chrono::seconds(10);

// A queue that overflows drops packets, and the peer's TCP then waits ever longer before it sends
// its data again. Acknowledgements have no such backoff, so on a congested path they count too. A
// stopped process still acknowledges, which is why that ends after a while.
MonoTime last_sign_of_life(int descriptor, const FlightLimit& flight, MonoTime read_at) {
  const auto path = path_state(descriptor, mono_now() - read_at);
  if (!path) return MonoTime::min();
  if (!flight.is_congested(path->round_trip) || path->data_silence >= congested_silence_max)
    return mono_now() - path->data_silence;
  const Duration silence = std::min(path->data_silence, path->acknowledgement_silence);
  return mono_now() - std::max(silence - congestion_allowance, Duration::zero());
}

}  // namespace

namespace {
constexpr std::size_t own_frames_max = 8;  // more pings than this go unanswered
}

Link::Link(std::uint64_t number, Side side, boost::asio::ip::tcp::socket socket, Endpoint remote,
           std::shared_ptr<StreamPool> pool, const LinkOptions& options, LinkHost& host)
    : FrameStream(Socket(std::move(socket)), std::move(pool), wire::max_frame_before_hello),
      number_(number),
      side_(side),
      options_(options),
      host_(&host),
      remote_(std::move(remote)),
      leaves_machine_(!is_within_machine(descriptor())),
      busy_at_(mono_now()) {
  apply_budget();
}

void Link::start(const wire::Hello* hello, std::shared_ptr<const TlsCredentials> credentials) {
  // TLS adds a round trip, and public-key operations that a busy host may be slow to do. A check
  // keeps the short limit, because a user may be waiting for it.
  if (credentials && (!hello || hello->check == wire::Check::none)) handshake_time_ *= 3;
  if (side_ == Side::accepted)
    accept_tls(std::move(credentials));
  else if (credentials)
    connect_tls(std::move(credentials));
  else
    start_reading();
  if (hello) send_own(wire::encode(*hello));
  limit_handshake_time(hello ? hello->check : wire::Check::none);
}

void Link::establish(const wire::Hello* hello) {
  CANOPY_ASSERT(state_ == State::deciding);
  state_ = State::established;
  timer_.reset();
  set_frame_bytes_max(options_.frame_bytes_max);
  if (hello) send_own(wire::encode(*hello));
  resume_reading();
}

void Link::refuse(const wire::HelloReject& reject) {
  if (state_ == State::leaving || state_ == State::gone) return;
  deliver_ = false;
  send_own(wire::encode(reject));
  begin_leaving();
}

void Link::leave() {
  if (state_ == State::leaving || state_ == State::gone) return;
  begin_leaving();
}

void Link::fail(StreamEnd end) {
  if (state_ == State::gone) return;
  const auto self = shared_from_this();
  close();  // the host may look at the TLS session, which an I/O thread must have left by then
  if (state_ != State::leaving) host_->link_lost(*this, end);
  finish();
}

void Link::reset_connection() {
  reset_on_close(descriptor());
  fail({StreamEnd::Kind::failed, "replaced by a new connection after an outage"});
}

OutageDetector::State Link::check_for_outage() {
  if (outage_.state() == OutageDetector::State::answering) {
    if (delivered_ == bytes_written() || read_at() > mono_now() - std::chrono::milliseconds(500))
      return outage_.state();
    const std::uint64_t written = bytes_written();
    if (undelivered_bytes(descriptor()) == 0) {
      delivered_ = written;
      return outage_.state();
    }
  }
  return outage_.update(path_state(descriptor()).value_or(PathState{}));
}

void Link::abandon() {
  state_ = State::gone;
  host_ = nullptr;
  timer_.reset();
  close();
}

Duration Link::socket_round_trip() {
  return path_state(descriptor()).value_or(PathState{}).round_trip;
}

std::optional<uid_t> Link::other_user() const { return user_at_other_end(descriptor()); }

void Link::ask_alive() { send_own(wire::make_frame(wire::frame_kind::link_ping, 0)); }

// --- the stream's events ---

void Link::on_frame(const wire::Frame& frame) {
  switch (state_) {
    case State::handshaking: return on_handshake_frame(frame);
    case State::established: review_load(read_at()); return on_established_frame(frame);
    case State::leaving:
      if (deliver_) on_established_frame(frame);
      return;
    case State::deciding:
    case State::gone: return;
  }
}

void Link::on_handshake_frame(const wire::Frame& frame) {
  if (frame.kind == wire::frame_kind::hello_reject) return on_reject(frame);
  if (frame.kind != wire::frame_kind::hello)
    return refuse_malformed("received a frame before the handshake");
  auto hello = wire::decode_hello(frame);
  if (!hello) return refuse_malformed(hello.error().reason);
  state_ = State::deciding;
  pause_reading();
  if (hello->check == wire::Check::both_ways) limit_handshake_time(hello->check);
  host_->link_hello(*this, std::move(*hello));
}

void Link::refuse_malformed(const std::string& reason) {
  const auto self = shared_from_this();
  host_->link_lost(*this, {StreamEnd::Kind::malformed, reason});
  refuse({wire::RejectCode::malformed, reason});
}

void Link::on_established_frame(const wire::Frame& frame) {
  switch (frame.kind) {
    case wire::frame_kind::link_ping:
      if (own_frames_.size() < own_frames_max)
        send_own(wire::make_frame(wire::frame_kind::link_pong, 0));
      return;
    case wire::frame_kind::link_pong: return host_->link_alive(*this);
    case wire::frame_kind::link_fragment: return on_fragment(frame);
    case wire::frame_kind::hello_reject: return on_reject(frame);
    case wire::frame_kind::hello:
      return fail({StreamEnd::Kind::malformed, "received a second handshake"});
    default:
      if (frame.kind >= wire::frame_kind::first_control)
        return fail({StreamEnd::Kind::malformed, "received a control socket frame on a peer link"});
      host_->link_frame(*this, frame);
  }
}

void Link::on_fragment(const wire::Frame& frame) {
  const auto self = shared_from_this();
  if (!reassembler_) reassembler_ = std::make_unique<Reassembler>(options_.frame_bytes_max);
  const auto problem =
      reassembler_->add(frame, [this](const wire::Frame& whole) { on_established_frame(whole); });
  if (!problem) return;
  ++stream_counters().malformed;
  fail({StreamEnd::Kind::malformed, *problem});
}

void Link::on_reject(const wire::Frame& frame) {
  const auto reject = wire::decode_hello_reject(frame);
  if (!reject) return fail({StreamEnd::Kind::malformed, reject.error().reason});
  const bool known = state_ != State::leaving;
  if (known) host_->link_rejected(*this, *reject);
  finish();
}

void Link::gather(WriteBatch& batch) {
  for (const auto& frame : std::exchange(own_frames_, {})) batch.add(frame);
  if (state_ == State::established) return host_->link_gather(*this, batch);
  while (use.large_frame.bytes_left() != 0 && !batch.full())
    batch.add(use.large_frame.next(SendBudget::bytes_max));
}

bool Link::has_more_to_gather() {
  return state_ != State::established || !own_frames_.empty() || host_->link_has_more(*this);
}

void Link::review_load(MonoTime now) {
  const IoThreadOptions& threads = options_.io_threads;
  if (!(leaves_machine_ || threads.includes_local_links) || !load_.is_due(threads, now)) return;
  load_.update(threads, bytes_read() + bytes_gathered(), now);
  const bool is_busy = load_.level() == LinkLoad::Level::busy && threads.threads_max != 0;
  if (is_busy == uses_io_thread()) return;
  boost::asio::post(executor(), [this, is_busy, self = shared_from_this()] {
    if (state_ != State::established) return;
    if (is_busy)
      move_to_io_thread(options_.io_threads);
    else
      return_from_io_thread();
  });
}

// A backlog stays in the outbox, where heartbeats, credit and other groups can overtake it. The
// kernel reports the socket as writable while it holds less than half of this limit.
void Link::apply_budget() {
  set_unsent_limit(descriptor(), std::min(2 * budget(), SendBudget::bytes_max / 2));
}

// Looking at the path takes four system calls, which would cost more than a heartbeat's own.
bool Link::is_path_due(MonoTime now) const {
  const bool is_quiet = followed_at_ > busy_at_ + quiet_after &&
                        bytes_written() < written_when_followed_ + quiet_bytes_max;
  return is_quiet ? now >= followed_at_ + quiet_path_interval : flight_.is_due(now);
}

void Link::follow_path(MonoTime now) {
  const PathState path = path_state(descriptor()).value_or(PathState{});
  const bool backlogged = unsent_bytes(descriptor()) != 0 || write_blocked_since() != never;
  if (backlogged || bytes_written() >= written_when_followed_ + quiet_bytes_max) busy_at_ = now;
  written_when_followed_ = bytes_written();
  followed_at_ = now;
  const bool beside_distant = host_ && host_->has_distant_traffic();
  length_.update({path.round_trip, path.shortest_round_trip, bytes_written(), path.retransmissions,
                  backlogged},
                 now);
  if (congestion_.update({path.round_trip, round_trip(), length_.is_detour(), backlogged,
                          path.slow_start, path.retransmissions, beside_distant},
                         now))
    apply_congestion_control();
  if (flight_.update({path.round_trip, undelivered_bytes(descriptor()), bytes_written(),
                      path.retransmissions, round_trip(), beside_distant},
                     now)) {
    set_undelivered_limit(descriptor(), flight_.bytes());
    apply_budget();
  }
}

// If the kernel refuses an algorithm, the connection keeps the one before.
void Link::apply_congestion_control() {
  using Algorithm = CongestionChoice::Algorithm;
  if (system_algorithm_.empty()) system_algorithm_ = congestion_control(descriptor());
  switch (congestion_.algorithm()) {
    case Algorithm::system: set_congestion_control(descriptor(), system_algorithm_); break;
    case Algorithm::system_but_bbr:
      if (system_algorithm_ != "bbr" || !set_congestion_control(descriptor(), "cubic"))
        set_congestion_control(descriptor(), system_algorithm_);
      break;
    case Algorithm::cubic:
      if (!set_congestion_control(descriptor(), "cubic"))
        set_congestion_control(descriptor(), system_algorithm_);
      break;
    case Algorithm::bbr: set_congestion_control(descriptor(), "bbr"); break;
    case Algorithm::restarted_cubic:
      // Starting BBR clears the slow start threshold. Linux lets every process use Reno.
      for (const char* name : {"reno", "bbr", "reno", "cubic"})
        set_congestion_control(descriptor(), name);
      break;
  }
}

// The kernel would accept up to 64 KiB beyond its limit, so the unsent bytes are checked here.
bool Link::socket_is_full() {
  if (!leaves_machine_ && !options_.io_threads.includes_local_links) return false;
  const MonoTime now = mono_now();
  review_load(now);
  if (!leaves_machine_) return false;
  if (budget_.update(bytes_written(), now)) apply_budget();
  if (is_path_due(now)) follow_path(now);
  if (unsent_when_checked_ + (bytes_written() - written_when_checked_) < budget()) return false;
  written_when_checked_ = bytes_written();
  unsent_when_checked_ = unsent_bytes(descriptor());
  if (unsent_when_checked_ < std::min(budget(), SendBudget::bytes_max / 4)) return false;
  budget_.socket_full();
  // A broken connection keeps its unsent bytes and is always writable; writing reveals the error.
  return write_blocked_since() == never;
}

wire::LinkProgress Link::progress() {
  // Bytes that an I/O thread writes between these two readings must not count as delivered.
  const std::uint64_t written = bytes_written();
  // With TLS, the socket holds slightly more bytes than were written to it.
  const std::uint64_t held = std::min<std::uint64_t>(undelivered_bytes(descriptor()), written);
  delivered_ = std::max(delivered_, written - held);
  return {bytes_gathered(), delivered_, last_sign_of_life(descriptor(), flight_, read_at())};
}

void Link::on_flushed() {
  if (state_ == State::leaving && input_ended_ && finished_writing()) finish();
}

void Link::on_end(const StreamEnd& end) {
  const auto self = shared_from_this();
  input_ended_ = true;
  const bool orderly = end.kind == StreamEnd::Kind::closed;
  read_to_end_ = orderly;
  const State before = state_;
  if (before != State::leaving && before != State::gone) host_->link_lost(*this, end);
  if (state_ == State::gone) return;
  if (!orderly || before == State::handshaking || before == State::deciding) return finish();
  if (state_ == State::established) begin_leaving();
  if (finished_writing()) finish();
}

// --- ends ---

void Link::send_own(wire::EncodedFrame frame) {
  own_frames_.push_back(std::move(frame));
  flush();
}

void Link::begin_leaving() {
  state_ = State::leaving;
  limit_time(exchange_time(options_.drain_time_max, socket_round_trip()));
  resume_reading();
  finish_writing();
}

void Link::limit_time(Duration time_max) {
  timer_ = std::make_unique<boost::asio::steady_timer>(executor(), time_max);
  timer_->async_wait([this, self = shared_from_this(), state = state_](auto error) {
    if (error || state_ == State::gone) return;
    // A link keeps the limit of its handshake while its host decides.
    if (state == state_ || state_ == State::deciding) out_of_time();
  });
}

// A check in both directions includes a second dial and handshake.
void Link::limit_handshake_time(wire::Check check) {
  const Duration time = exchange_time(handshake_time_, socket_round_trip());
  limit_time(check == wire::Check::both_ways ? 2 * time + options_.dial.time_max : time);
}

void Link::out_of_time() {
  if (state_ == State::leaving) return finish();
  const auto time_ms =
      exchange_time(handshake_time_, socket_round_trip()) / std::chrono::milliseconds(1);
  fail({StreamEnd::Kind::silent, fmt::format("no handshake within {} ms", time_ms)});
}

void Link::finish() {
  if (state_ == State::gone) return;
  state_ = State::gone;
  timer_.reset();
  close();
  std::exchange(host_, nullptr)->link_gone(*this);
}

}  // namespace canopy::net
