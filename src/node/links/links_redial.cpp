// Replaces connections that an outage has left waiting for TCP's next attempt.
//
// The peer is dialled while its link stays in place. If TCP recovers first, nothing is lost. If the
// dial connects first, the old connection is reset, and both ends report a broken link.
#include <algorithm>

#include "io/clock.hpp"
#include "node/links/links.hpp"

namespace canopy::net {
namespace {

constexpr Duration outage_check_interval = std::chrono::milliseconds(250);
constexpr Duration redial_interval_min = std::chrono::seconds(1);
// TCP repeats a SYN after one second, and may then back off.
constexpr Duration redial_time = std::chrono::seconds(2);

}  // namespace

void Links::check_for_outages() {
  if (shutting_down_) return;
  using State = OutageDetector::State;
  bool all_answer = true;
  book_.for_each([&](PeerEntry& entry) {
    if (!entry.link) return;
    const State state = entry.link->check_for_outage();
    if (state != State::answering) all_answer = false;
    if (state == State::backed_off)
      redial_if_due(entry);
    else
      cancel_dial(entry);
  });
  if (all_answer) return;
  outage_timer_.expires_after(outage_check_interval);
  outage_timer_.async_wait(guarded([this](boost::system::error_code error) {
    if (!error) check_for_outages();
  }));
}

void Links::redial_if_due(PeerEntry& entry) {
  Link& link = *entry.link;
  if (entry.dial || entry.greeting || entry.challenge || mono_now() < link.use.redial_at) return;
  link.use.redial_at = mono_now() + redial_interval_min;
  ++counters_.dials;
  entry.dial = dialer_.start(addresses_of(entry), true, guarded([this, &entry](DialResult result) {
                               redialled(entry, std::move(result));
                             }),
                             exchange_time(redial_time, link.round_trip()));
}

void Links::redialled(PeerEntry& entry, DialResult result) {
  entry.dial.reset();
  if (result.error) ++counters_.dials_failed;
  const auto stale = entry.link;
  if (!stale || entry.challenge || stale->check_for_outage() != OutageDetector::State::backed_off)
    return;
  if (result.error) return redial_if_due(entry);
  // The peer should see the old connection break before it gets the Hello. Its TCP has missed data,
  // so it takes another round trip to verify the reset (RFC 5961).
  using namespace std::chrono_literals;
  const PathState path = path_state(result.socket.native_handle()).value_or(PathState{});
  const Duration round_trip = std::min(path.round_trip, stale->socket_round_trip());
  greet(std::move(result), &entry, {}, Encryption::if_configured,
        std::min<Duration>(2 * round_trip + 5ms, 1s));
  stale->reset_connection();
}

}  // namespace canopy::net
