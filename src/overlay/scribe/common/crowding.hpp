// Decides, once for the whole peer, whether sending a copy to each receiver overloads its link.
//
// Trees, direct paths and routes count their copies here, as if they sent all of them directly. The
// peer becomes *crowded* when several links that carry most of those copies have queued for 50 ms,
// or hold a burst. It calms down when its traffic would have fitted half of the link for ten
// heartbeats. No I/O. Not thread-safe.
#pragma once

#include <boost/container/flat_map.hpp>

#include "overlay/pastry/pastry.hpp"
#include "overlay/scribe/common/config.hpp"
#include "overlay/scribe/common/recent_bytes.hpp"

namespace canopy::scribe {

class Crowding {
 public:
  Crowding(const Config& config, pastry::Pastry& pastry, wire::Env& env)
      : config_(config), pastry_(pastry), env_(env) {}

  // Counts the copies of a message. Call it before the message is sent, if that has several
  // receivers on other machines.
  void count(std::span<const PeerRef> receivers, std::size_t bytes);
  // Makes the peer crowded at once. Copies that have been queued cannot be recalled, so a burst
  // must not wait for a backlog.
  void expect_burst();

  bool is_crowded() const { return env_.now() < crowded_until_; }

  // The peer's copies may be for subscribers with the flow policy `drop`, whose link need not keep
  // up. For a moment, a queue on that link then counts only if no comparable link is free.
  void note_dropping(PeerRef peer);
  // The peer has said that its downlink is busy with other senders.
  void note_shared_downlink(PeerRef peer);
  // Whether a low rate towards the peer comes from sharing a full link, at either end.
  bool excuses(PeerRef peer);

  // These are in bytes per second. The link's rate is the highest that it has reached while
  // crowded. The copy rate is what count() is told, and the send rate is what really leaves.
  std::uint64_t link_rate() const noexcept { return link_rate_; }
  std::uint64_t copy_rate() const { return copies_.rate(env_.now()); }
  std::uint64_t send_rate() const { return sent_.current_rate(env_.now()); }

 private:
  struct Link {
    RecentBytes copies;
    std::uint64_t bytes_sent = UINT64_MAX;  // The latest reading. The first one adds no bytes.
    MonoTime shared_until = MonoTime::min();
    MonoTime drops_until = MonoTime::min();
  };
  // The bytes that were sent, and that were counted as copies, since some time.
  struct Period {
    MonoTime since = never;
    std::uint64_t sent = 0;
    std::uint64_t copies = 0;
  };

  struct Sample;

  void sample();
  Sample read_links(MonoTime now);
  void judge_queues(const Sample& links, MonoTime now);
  void measure_link_rate(MonoTime now);
  void stay_crowded();

  const Config& config_;
  pastry::Pastry& pastry_;
  wire::Env& env_;
  boost::container::flat_map<PeerRef, Link> links_;
  RecentBytes copies_;
  RecentBytes sent_;
  MonoTime sampled_at_ = MonoTime::min();
  std::uint64_t unsampled_bytes_ = 0;
  Period queueing_;                       // It lasts while most copies go to links with queues.
  MonoTime queued_at_ = MonoTime::min();  // Most links last had queues at this time.
  Period measuring_;                      // The current measurement of `link_rate_`.
  std::uint64_t link_rate_ = 0;
  MonoTime crowded_until_ = MonoTime::min();
};

}  // namespace canopy::scribe
