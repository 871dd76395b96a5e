#include "overlay/scribe/common/crowding.hpp"

#include "overlay/scribe/common/receiver_rules.hpp"

namespace canopy::scribe {
namespace {

constexpr Duration link_sample_interval = std::chrono::milliseconds(10);
constexpr Duration queueing_time_max = std::chrono::milliseconds(50);
constexpr Duration link_rate_time = std::chrono::milliseconds(250);
constexpr int slow_start_round_trips = 10;
constexpr int crowded_heartbeats = 10;
constexpr std::size_t queued_bytes_min = 1024;  // A smaller backlog does not count as a queue.

}  // namespace

void Crowding::count(std::span<const PeerRef> receivers, std::size_t bytes) {
  const MonoTime now = env_.now();
  for (const PeerRef peer : receivers) links_[peer].copies.add(bytes, now);
  copies_.add(bytes * receivers.size(), now);
  unsampled_bytes_ += bytes * receivers.size();
  const bool may_be_burst = unsampled_bytes_ > config_.plan_burst_bytes / 4 && !is_crowded();
  if (now >= sampled_at_ + link_sample_interval || may_be_burst) sample();
}

void Crowding::stay_crowded() {
  if (!is_crowded()) {
    measuring_ = {env_.now()};
    link_rate_ = 0;
  }
  crowded_until_ = env_.now() + crowded_heartbeats * config_.heartbeat_interval;
}

// The link may be too fast for the burst to show its rate, so a minimum rate is assumed.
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

// What the links to other machines show at one moment. Rates are those of counted copies.
struct Crowding::Sample {
  std::uint64_t sent = 0;          // The bytes that have left since the previous sample.
  std::uint64_t copies = 0;        // The sum of all links' rates.
  std::uint64_t fastest_free = 0;  // The highest rate on a link without a queue.
  // The rest describes the links that have queues.
  std::size_t queued_links = 0;
  std::uint64_t queued_copies = 0;
  std::uint64_t fastest_queued = 0;
  std::size_t backlog = 0;
  std::size_t longest_backlog = 0;
  Duration distance{};              // The longest round trip, if any is distant.
  bool only_dropping_queue = true;  // note_dropping() has named all of them.
};

void Crowding::sample() {
  const MonoTime now = env_.now();
  sampled_at_ = now;
  const Sample links = read_links(now);
  sent_.add(links.sent, now);
  measuring_.sent += links.sent;
  queueing_.sent += links.sent;
  queueing_.copies += unsampled_bytes_;
  unsampled_bytes_ = 0;
  judge_queues(links, now);
  measure_link_rate(now);
}

// This also forgets the links that have become idle.
Crowding::Sample Crowding::read_links(MonoTime now) {
  const PeerTable& peers = env_.peers();
  Sample all;
  for (auto next = links_.begin(); next != links_.end();) {
    auto& [peer, link] = *next;
    const std::uint64_t rate = link.copies.rate(now);
    const wire::LinkStatus status = pastry_.link_status(peer);
    if (is_remote(config_, status, peers[pastry_.self()], peers[peer])) {
      all.sent += status.bytes_sent - std::min(status.bytes_sent, link.bytes_sent);
      link.bytes_sent = status.bytes_sent;
      all.copies += rate;
      if (const std::size_t own = pastry_.backlog(peer); own >= queued_bytes_min) {
        all.queued_copies += rate;
        ++all.queued_links;
        all.backlog += own;
        all.longest_backlog = std::max(all.longest_backlog, own);
        if (status.round_trip >= wire::distant_round_trip)
          all.distance = std::max(all.distance, status.round_trip);
        if (now >= link.drops_until) all.only_dropping_queue = false;
        all.fastest_queued = std::max(all.fastest_queued, rate);
      } else {
        all.fastest_free = std::max(all.fastest_free, rate);
      }
    }
    const bool is_idle = rate == 0 && now >= link.shared_until && pastry_.backlog(peer) == 0;
    next = is_idle ? links_.erase(next) : next + 1;
  }
  return all;
}

// Makes the peer crowded if the queues show that its own link is the limit.
void Crowding::judge_queues(const Sample& links, MonoTime now) {
  // A queue on one link, or on a few, may be the fault of their receivers.
  const bool blames_receivers =
      links.only_dropping_queue && 2 * links.fastest_free > links.fastest_queued;
  const bool several_queue = !blames_receivers && links.queued_links > 1;
  if (several_queue && 2 * links.queued_links > links_.size()) queued_at_ = now;
  if (!several_queue || 2 * links.queued_copies <= links.copies) {
    queueing_ = {};
    return;
  }
  if (queueing_.since == never) {
    queueing_ = {now};
    return;
  }
  const bool other_traffic_fills_link = 4 * queueing_.copies < queueing_.sent;
  if (other_traffic_fills_link) return;
  if (links.backlog - links.longest_backlog > config_.plan_burst_bytes) expect_burst();
  // A distant connection also queues during TCP's slow start.
  const Duration patience = queueing_time_max + slow_start_round_trips * links.distance;
  if (queueing_.sent != 0 && now >= queueing_.since + patience) stay_crowded();
}

// Keeps a crowded peer crowded while its traffic would need more than half of the link, unless
// the counted copies are only a small part of that traffic.
void Crowding::measure_link_rate(MonoTime now) {
  if (!is_crowded() || now < measuring_.since + link_rate_time) return;
  const auto microseconds = static_cast<std::uint64_t>((now - measuring_.since).count());
  link_rate_ = std::max(link_rate_, measuring_.sent * 1'000'000 / microseconds);
  measuring_ = {now};
  if (copy_rate() + send_rate() > link_rate_ / 2 && copy_rate() > sent_.rate(now) / 8)
    stay_crowded();
}

}  // namespace canopy::scribe
