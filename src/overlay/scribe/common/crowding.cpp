#include "overlay/scribe/common/crowding.hpp"

#include "overlay/scribe/common/receiver_rules.hpp"

namespace canopy::scribe {
namespace {

constexpr Duration link_sample_interval = std::chrono::milliseconds(10);
constexpr Duration queueing_time_max = std::chrono::milliseconds(50);
constexpr Duration link_rate_time = std::chrono::milliseconds(250);
constexpr int slow_start_round_trips = 10;
constexpr int crowded_heartbeats = 10;
constexpr std::size_t queued_bytes_min = 1024;

}  // namespace

void Crowding::count(std::span<const PeerRef> receivers, std::size_t bytes) {
  const MonoTime now = env_.now();
  for (const PeerRef peer : receivers) links_[peer].copies.add(bytes, now);
  copies_.add(bytes * receivers.size(), now);
  unsampled_bytes_ += bytes * receivers.size();
  if (now >= sampled_at_ + link_sample_interval ||
      (unsampled_bytes_ > config_.plan_burst_bytes / 4 && !is_crowded()))
    sample();
}

void Crowding::stay_crowded() {
  if (!is_crowded()) {
    measuring_ = {env_.now()};
    link_rate_ = 0;
  }
  crowded_until_ = env_.now() + crowded_heartbeats * config_.heartbeat_interval;
}

// The link may be too fast for the burst to show its rate.
void Crowding::expect_burst() {
  stay_crowded();
  link_rate_ = std::max(link_rate_, 2 * config_.plan_burst_bytes);
}

void Crowding::note_dropping(PeerRef peer) {
  links_[peer].drops_until = env_.now() + link_rate_time;
}

void Crowding::note_shared_downlink(PeerRef peer) {
  links_[peer].shared_until = env_.now() + config_.flow.period;
}

bool Crowding::excuses(PeerRef peer) {
  const MonoTime now = env_.now();
  if (now >= sampled_at_ + link_rate_time) sample();
  const auto link = links_.find(peer);
  return now < queued_at_ + config_.flow.period ||
         (link != links_.end() && now < link->second.shared_until);
}

void Crowding::sample() {
  const MonoTime now = sampled_at_ = env_.now();
  const PeerTable& peers = env_.peers();
  std::uint64_t sent = 0;
  std::uint64_t copies = 0;
  std::uint64_t queued_copies = 0;
  std::size_t backlog = 0;
  std::size_t longest = 0;
  std::size_t queued_links = 0;
  Duration distance{};
  std::uint64_t fastest_free = 0;  // the highest rate of copies on a link without a queue
  std::uint64_t fastest_queued = 0;
  bool only_dropping_queue = true;
  for (auto next = links_.begin(); next != links_.end();) {
    auto& [peer, link] = *next;
    const std::uint64_t rate = link.copies.rate(now);
    const wire::LinkStatus status = pastry_.link_status(peer);
    if (is_remote(config_, status, peers[pastry_.self()], peers[peer])) {
      sent += status.bytes_sent - std::min(status.bytes_sent, link.bytes_sent);
      link.bytes_sent = status.bytes_sent;
      copies += rate;
      if (const std::size_t own = pastry_.backlog(peer); own >= queued_bytes_min) {
        queued_copies += rate;
        ++queued_links;
        backlog += own;
        longest = std::max(longest, own);
        if (status.round_trip >= wire::distant_round_trip)
          distance = std::max(distance, status.round_trip);
        only_dropping_queue &= now < link.drops_until;
        fastest_queued = std::max(fastest_queued, rate);
      } else {
        fastest_free = std::max(fastest_free, rate);
      }
    }
    next = rate == 0 && now >= link.shared_until && pastry_.backlog(peer) == 0 ? links_.erase(next)
                                                                               : next + 1;
  }
  sent_.add(sent, now);
  measuring_.sent += sent;
  queueing_.sent += sent;
  queueing_.copies += std::exchange(unsampled_bytes_, 0);

  // A queue on one link, or on a few, may be the fault of their receivers.
  if (only_dropping_queue && 2 * fastest_free > fastest_queued) queued_links = 0;
  if (queued_links > 1 && 2 * queued_links > links_.size()) queued_at_ = now;
  if (queued_links < 2 || 2 * queued_copies <= copies) {
    queueing_ = {};
  } else if (queueing_.since == never) {
    queueing_ = {now};
  } else if (4 * queueing_.copies >= queueing_.sent) {  // otherwise other traffic fills the link
    if (backlog - longest > config_.plan_burst_bytes) expect_burst();
    if (queueing_.sent != 0 &&
        now >= queueing_.since + queueing_time_max + slow_start_round_trips * distance)
      stay_crowded();
  }

  if (!is_crowded() || now < measuring_.since + link_rate_time) return;
  const auto microseconds = static_cast<std::uint64_t>((now - measuring_.since).count());
  link_rate_ = std::max(link_rate_, measuring_.sent * 1'000'000 / microseconds);
  measuring_ = {now};
  if (copy_rate() + send_rate() > link_rate_ / 2 && copy_rate() > sent_.rate(now) / 8)
    stay_crowded();
}

}  // namespace canopy::scribe
