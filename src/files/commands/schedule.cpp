#include "files/commands/schedule.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "files/catalog.hpp"

namespace canopy::files {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t followers_max = 4096;
constexpr std::size_t remembered_parcels = 4096;
constexpr std::uint32_t rounds_max = 8;
constexpr std::uint64_t round_blocks_min = 32;  // fewer are fetched
// A round does not wait longer for a silent receiver, or for its last parcels to arrive.
constexpr Duration round_patience = 4s;
// After this time, a receiver that is silent or cannot fetch counts as failed.
constexpr Duration follower_patience = 20s;
// If reports usually take longer than the first, the ring is overloaded.
constexpr Duration quick_round_trip = 1s;
constexpr Duration round_trip_max = 10s;

}  // namespace

Schedule::Schedule(const Manifest& manifest, bool has_blocks)
    : manifest_(manifest),
      listing_(manifest.listing()),
      has_blocks_(has_blocks),
      needs_(listing_.blocks) {}

// Giving up on receivers in an overloaded ring would make them all fetch, which costs even more.
Duration Schedule::overload_delay() const {
  return 3 * std::max(usual_round_trip_ - quick_round_trip, Duration::zero());
}

Duration Schedule::report_interval() const {
  return std::max<Duration>(200ms, 3ms * followers_.size()) + overload_delay() / 3;
}

bool Schedule::is_heard(const Follower& follower, MonoTime now) const {
  return now < follower.heard_at + report_interval() + round_patience + overload_delay();
}

bool Schedule::lacks_data(const Follower& follower) const {
  const Report& report = follower.report;
  return state_from(report.state()) <= TransferState::running &&
         (!report.checked_all() || report.bytes() < listing_.bytes);
}

// What the receiver certainly lacks of the sender's own files.
std::uint64_t Schedule::streamable_bytes(const Report& report) const {
  const std::uint64_t sent = listing_.bytes - manifest_.offer().inherited_bytes();
  return sent - std::min(sent, report.bytes());
}

bool Schedule::is_drained(const Follower& follower, MonoTime now) const {
  if (!manifest_.complete() || next_page_ < manifest_.pages() || wanted_bytes_ != 0 ||
      publishing_ != 0 || follower.covered < listing_.blocks)
    return false;
  return follower.sequence >= sequence_ ||
         now > std::max(follower.advanced_at, published_at_.rbegin()->second) + round_patience +
                   overload_delay();
}

void Schedule::enter_round(Follower& follower, MonoTime now) const {
  follower.in_round = in_round_;
  follower.covered = 0;
  follower.sequence = sequence_;
  follower.advanced_at = follower.untroubled_at = now;
}

void Schedule::want(std::uint64_t block) {
  if (!has_blocks_ || listing_.is_inherited(block) ||
      std::exchange(needs_[block], Need::wanted) == Need::wanted)
    return;
  wanted_bytes_ += listing_.extent(block).size;
  next_block_ = std::min(next_block_, block);
}

void Schedule::take_needs(Follower& follower) {
  const Report& report = follower.report;
  if (report.round() != round_ || report.first() > follower.covered) return;
  const std::uint64_t end =
      std::min({report.end(), manifest_.hashed(), report.first() + 8 * report.missing().size()});
  for (; follower.covered < end; ++follower.covered) {
    const std::uint64_t bit = follower.covered - report.first();
    if ((report.missing()[bit / 8] >> bit % 8 & 1) != 0 && needs_[follower.covered] == Need::none)
      want(follower.covered);
  }
}

std::optional<Guidance> Schedule::on_report(const Report& report, MonoTime now) {
  const std::string& id = report.receiver();
  if (followers_.size() == followers_max && !followers_.contains(id)) return std::nullopt;
  Follower& follower = followers_[id];
  const bool is_new = follower.report.attempt() != report.attempt();
  if (is_new) enter_round(follower, now);
  if (is_new || report.number() > follower.report.number()) follower.report = report;
  follower.heard_at = now;
  const Duration round_trip(std::min<std::uint64_t>(report.round_trip_us(), INT32_MAX));
  usual_round_trip_ += (std::min(round_trip, round_trip_max) - usual_round_trip_) /
                       std::max<Duration::rep>(std::ssize(followers_) / 2, 16);
  if (report.problem().empty()) follower.untroubled_at = now;
  if (report.sequence() > follower.sequence || !report.in_stream()) {
    follower.sequence = report.in_stream() ? report.sequence() : sequence_;
    follower.advanced_at = now;
  }
  const bool suspended = pace_.is_suspended(id);
  if (follower.in_round && !suspended && report.in_stream()) {
    take_needs(follower);
    const auto unseen = published_at_.upper_bound(follower.sequence);
    pace_.observe(id, round_trip, unseen == published_at_.end() ? Duration() : now - unseen->second,
                  now);
    follower.in_round = !is_drained(follower, now);
    // One that lacks much waits briefly for the others, who may share another round with it.
    if (!follower.in_round && has_blocks_ &&
        streamable_bytes(report) >= round_blocks_min * listing_.block_bytes)
      follower.fetches_from = now + round_patience + overload_delay();
  }
  follower.in_round &= lacks_data(follower);

  Guidance guidance;
  guidance.set_mode(suspended ? Guidance::WAIT : Guidance::STREAM);
  if (!follower.in_round)
    guidance.set_mode(now < follower.fetches_from ? Guidance::WAIT : Guidance::FETCH);
  guidance.set_round(round_);
  guidance.set_covered(follower.covered);
  guidance.set_pages_streamed(next_page_);
  guidance.set_interval_ms(static_cast<std::uint32_t>(report_interval() / 1ms));
  return guidance;
}

void Schedule::excuse_silence(MonoTime now) {
  for (auto& [id, follower] : followers_) follower.heard_at = follower.untroubled_at = now;
}

void Schedule::review(MonoTime now) {
  if (!in_round_) return start_next_round(now);
  const std::uint64_t unhashed = (listing_.blocks - manifest_.hashed()) * listing_.block_bytes;
  pace_.review(streamed_bytes_, wanted_bytes_ + unhashed, now);
  in_round_ = std::ranges::any_of(followers_, [&](const auto& each) {
    return each.second.in_round && is_heard(each.second, now) && !pace_.is_suspended(each.first);
  });
  if (in_round_) return;
  for (auto& [id, follower] : followers_) {
    follower.in_round = false;
    follower.fetches_from = now;
  }
  needs_.assign(needs_.size(), Need::none);
  wanted_bytes_ = 0;
  pace_ = {};
  start_next_round(now);
}

// A receiver that lacks far less than another would get mostly blocks that it has.
void Schedule::start_next_round(MonoTime now) {
  std::multimap<std::uint64_t, Follower*, std::greater<>> by_need;
  for (auto& [id, follower] : followers_) {
    if (lacks_data(follower) && follower.report.checked_all() && is_heard(follower, now))
      by_need.emplace(streamable_bytes(follower.report), &follower);
  }
  if (by_need.empty() || round_ + 1 == rounds_max || !has_blocks_) return;
  const std::uint64_t least =
      std::max(by_need.begin()->first / 2, round_blocks_min * listing_.block_bytes);
  by_need.erase(by_need.upper_bound(least), by_need.end());
  if (by_need.size() < 2) return;
  ++round_;
  in_round_ = true;
  next_page_ = manifest_.pages();
  for (const auto& [need, follower] : by_need) enter_round(*follower, now);
}

std::optional<Parcel> Schedule::next_parcel(ParcelRoom room) {
  if (!in_round_ || (next_page_ == manifest_.pages() && wanted_bytes_ == 0)) return std::nullopt;
  Parcel parcel;
  next_page_ = add_pages(parcel, room, manifest_, next_page_);
  for (; wanted_bytes_ != 0; ++next_block_) {
    if (needs_[next_block_] != Need::wanted) continue;
    const std::size_t size = listing_.extent(next_block_).size;
    if (!room.take(size)) break;
    parcel.add_blocks()->set_index(next_block_);
    needs_[next_block_] = Need::sent;
    wanted_bytes_ -= size;
  }
  parcel.set_sequence(++sequence_);
  parcel.set_pages_streamed(next_page_);
  ++publishing_;
  return parcel;
}

void Schedule::on_published(const Parcel& parcel, bool succeeded, MonoTime now) {
  --publishing_;
  published_at_[parcel.sequence()] = now;
  if (published_at_.size() > remembered_parcels) published_at_.erase(published_at_.begin());
  const bool repeats = !succeeded && in_round_;
  if (repeats && !parcel.pages().empty())
    next_page_ = std::min(next_page_, parcel.pages(0).index());
  for (const Piece& block : parcel.blocks()) {
    if (succeeded) streamed_bytes_ += listing_.extent(block.index()).size;
    if (repeats) want(block.index());
  }
}

std::size_t Schedule::ready_receivers(MonoTime now) const {
  return static_cast<std::size_t>(std::ranges::count_if(followers_, [&](const auto& each) {
    const Follower& follower = each.second;
    return !lacks_data(follower) || (follower.report.in_stream() && is_heard(follower, now));
  }));
}

bool Schedule::have_all_ended() const {
  return std::ranges::all_of(followers_, [](const auto& each) {
    return state_from(each.second.report.state()) > TransferState::running;
  });
}

bool Schedule::has_served_one() const {
  return std::ranges::any_of(followers_, [this](const auto& each) {
    const Follower& follower = each.second;
    return follower.report.checked_all() &&
           (follower.report.bytes() == listing_.bytes ||
            ((follower.in_round || manifest_.offer().inherited_bytes() != 0) &&
             follower.covered == listing_.blocks && wanted_bytes_ == 0));
  });
}

bool Schedule::has_whole_copy() const {
  return std::ranges::any_of(followers_, [this](const auto& each) {
    return each.second.report.checked_all() && each.second.report.bytes() == listing_.bytes;
  });
}

std::size_t Schedule::hosts_not_current() const {
  return static_cast<std::size_t>(std::ranges::count_if(
      followers_, [](const auto& each) { return !each.second.report.shortfall().empty(); }));
}

std::vector<std::string> Schedule::shortfalls() const {
  std::vector<std::string> all;
  // Hosts with the same text share a warning. The keys are its singular and its plural.
  std::map<std::pair<std::string, std::string>, Names> hosts;
  for (const auto& [id, follower] : followers_) {
    const Report& report = follower.report;
    if (!report.shortfall().empty())
      hosts[{"is not current: " + report.shortfall(), "are not current: " + report.shortfall()}]
          .insert(report.host());
    if (!report.added().empty())
      hosts[{"keeps what was not sent: " + report.added(),
             "keep what was not sent: " + report.added()}]
          .insert(report.host());
  }
  all.reserve(hosts.size());
  for (const auto& [text, some] : hosts)
    all.push_back(
        fmt::format("{} {}", fmt::join(some, ", "), some.size() == 1 ? text.first : text.second));
  return all;
}

std::vector<ReceiverStatus> Schedule::receivers(MonoTime now) const {
  std::vector<ReceiverStatus> all;
  for (const auto& [id, follower] : followers_) {
    const Report& report = follower.report;
    ReceiverStatus status{report.host(), state_from(report.state()),
                          std::min(report.bytes(), listing_.bytes), report.problem(),
                          report.machine()};
    status.done_bytes -= std::min(status.done_bytes, manifest_.offer().inherited_bytes());
    if (manifest_.offer().awaits_commands()) status.command = command_state_from(report.command());
    const bool is_overdue =
        now > follower.untroubled_at + report_interval() + follower_patience + overload_delay();
    if (is_overdue && status.command == CommandState::running) {
      status.command = CommandState::failed;
      status.problem = "it has stopped answering before its command had ended";
    }
    if (is_overdue && status.state <= TransferState::running) {
      status.state = TransferState::failed;
      if (!is_heard(follower, now))
        status.problem = "it has stopped answering, and will resume when it is back";
    }
    status.lost_count = report.losses().count();
    status.lost.assign(report.losses().paths().begin(), report.losses().paths().end());
    all.push_back(std::move(status));
  }
  std::ranges::stable_sort(all, {}, &ReceiverStatus::host);
  return all;
}

}  // namespace canopy::files
