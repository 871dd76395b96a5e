#include "overlay/channel/carrier.hpp"

#include <algorithm>

#include "base/find.hpp"
#include "overlay/scribe/common/crowding.hpp"
#include "overlay/scribe/common/receiver_pace.hpp"

namespace canopy::channel {
namespace {

// Finding a name whose root is this peer takes about N tries in a ring of N peers. With another
// root, a carrier still works.
constexpr int name_tries_max = 4096;
// A peer is invited if it wants 1/invited_share of the bytes, and dismissed below
// 1/dismissed_share.
constexpr std::uint64_t invited_share = 16;
constexpr std::uint64_t dismissed_share = 64;

constexpr std::size_t small_message_bytes = 512;
constexpr std::size_t frame_overhead = 150;  // The bytes that a frame adds on the network.
constexpr std::size_t load_overhead_max = 256;
constexpr Duration load_delay_min = std::chrono::milliseconds(5);
constexpr Duration load_delay_max = std::chrono::milliseconds(50);

constexpr int quiet_reviews_max = 20 * carrier_reviews_per_heartbeat;
constexpr int wasteful_reviews_max = 2 * carrier_reviews_per_heartbeat;
constexpr int barred_heartbeats_max = 160;

}  // namespace

// --- Messages ---

bool Carrier::takes(std::span<const PeerRef> peers, std::size_t bytes) {
  if (peers.size() < 2) return false;
  const MonoTime now = host_.env.now();
  host_.scribe.crowding().count(peers, bytes);
  offered_.add(bytes, now);
  copies_.add(bytes * peers.size(), now);
  if (bytes <= small_message_bytes) small_copies_.add((bytes + frame_overhead) * peers.size(), now);
  if (review_at_ == never)
    review_at_ = host_.env.wake_after(host_.heartbeat() / carrier_reviews_per_heartbeat);
  if (phase_ == Phase::idle && is_worthwhile(bytes)) {
    if (would_overload()) {
      give_way();
    } else {
      start();
    }
  }
  const bool is_wanted = is_active() && is_worthwhile(bytes);
  std::size_t reached = 0;
  for (const PeerRef peer : peers) {
    Recipient& recipient = recipients_[peer];
    recipient.wanted.add(bytes, now);
    if (is_wanted && recipient.standing == Standing::outside) invite(peer, recipient);
    reached += recipient.first_load ? 1 : 0;
  }
  return is_wanted && reached > 1;
}

bool Carrier::is_worthwhile(std::size_t bytes) const {
  const scribe::Crowding& crowding = host_.scribe.crowding();
  const MonoTime now = host_.env.now();
  if (!crowding.is_crowded() || phase_ == Phase::closed || now < barred_until_ ||
      bytes + load_overhead_max > host_.config.body_max)
    return false;
  // While they cost little, small messages need not queue behind a stream.
  const std::uint64_t small = small_copies_.rate(now);
  if (bytes <= small_message_bytes && small < crowding.copy_rate() / 8 &&
      (small < crowding.link_rate() / 8 || !is_active()))
    return false;
  // If these copies are only a small share, the link is crowded by the groups whose root this peer
  // is, and starting a carrier would not relieve it.
  return is_active() || copies_.rate(now) > crowding.copy_rate() / 16;
}

LoadPlace Carrier::add(const wire::NamedEntry& entry) {
  const LoadPlace place = writer_.add(entry);
  note_added(place.load);
  return place;
}

std::uint64_t Carrier::add_record(std::string_view record, std::string_view body) {
  const std::uint64_t load = writer_.add_record(record, body);
  note_added(load);
  return load;
}

void Carrier::note_added(std::uint64_t load) {
  ++carried_;
  idle_reviews_ = 0;
  if (load <= used_up_to_) return;
  used_up_to_ = load;
  if (writer_.has_sealed()) host_.env.wake_after({});
  if (seal_at_ == never || writer_.has_sealed()) seal_at_ = host_.env.wake_after(load_delay());
}

// Each load costs two frames for every member. It waits for more messages until those take an
// eighth of the link's spare rate.
Duration Carrier::load_delay() const {
  const scribe::Crowding& crowding = host_.scribe.crowding();
  const std::uint64_t cost = 2 * frame_overhead * members_;
  if (writer_.open_bytes() > 16 * cost) return load_delay_min;
  const std::uint64_t spare =
      crowding.link_rate() - std::min(crowding.link_rate(), crowding.send_rate());
  const Duration delay(static_cast<Duration::rep>(8 * cost * 1'000'000 / (spare + 1)));
  return std::clamp(delay, load_delay_min, load_delay_max);
}

bool Carrier::flush() {
  if (review_at_ == never) return false;
  const MonoTime now = host_.env.now();
  const std::uint64_t sent_before = sent_up_to_;
  if (now >= review_at_) review();
  if (now >= seal_at_) {
    writer_.seal();
    seal_at_ = never;
  }
  host_.env.wake_at(std::min(review_at_, seal_at_));
  const auto is_awaited = [](const auto& one) { return one.second.standing == Standing::invited; };
  if (phase_ == Phase::forming) {
    if (now < starts_by_ && std::ranges::any_of(recipients_, is_awaited)) return false;
    for (auto& one : recipients_)
      if (is_awaited(one)) one.second.first_load.reset();
    phase_ = Phase::running;
    if (would_overload()) give_way();  // Other peers have started at the same time.
  }
  for (Buffer& load : writer_.take_sealed()) {
    ++sent_up_to_;
    if (phase_ != Phase::running) continue;
    const std::size_t size = load.size();
    unadmitted_bytes_ += size;
    unreported_.push_back({sent_up_to_, size, now});
    host_.scribe.publish(
        scribe::carrier_group(id_), wire::AckMode::root, std::move(load),
        [this, size](const scribe::PublishOutcome&) { unadmitted_bytes_ -= size; });
  }
  return sent_up_to_ != sent_before;
}

// --- Members ---

bool Carrier::reaches(PeerRef peer, std::uint64_t load) const {
  const Recipient* recipient = find_mapped(recipients_, peer);
  return recipient != nullptr && recipient->first_load && load >= *recipient->first_load;
}

bool Carrier::will_bring(PeerRef peer, std::uint64_t load) const {
  return reaches(peer, load) && load >= recipients_.at(peer).next_load;
}

bool Carrier::paces(PeerRef peer) const {
  if (!reaches(peer)) return false;
  const Recipient& recipient = recipients_.at(peer);
  return recipient.next_load != 0 && !recipient.missed_loads;
}

bool Carrier::is_drained() const {
  return has_left(used_up_to_) && std::ranges::none_of(recipients_, [this](const auto& one) {
           return one.second.next_load != 0 && will_bring(one.first, used_up_to_);
         });
}

void Carrier::invite(PeerRef peer, Recipient& recipient) {
  const MonoTime now = host_.env.now();
  if (recipient.wanted.rate(now) < offered_.rate(now) / invited_share) return;
  if (recipient.standing == Standing::outside) ++members_;
  recipient.standing = Standing::invited;
  if (phase_ == Phase::forming && !recipient.first_load) recipient.first_load = next_load();
  send_invitation(peer);
}

void Carrier::send_invitation(PeerRef peer) const {
  interest::pb::Frame frame;
  frame.set_carry(id_);
  frame.set_offered_rate(offered_.current_rate(host_.env.now()));
  host_.send(peer, frame);
}

void Carrier::dismiss(PeerRef peer, Recipient& recipient) const {
  recipient.first_load.reset();
  recipient.standing = Standing::outside;
  recipient.quiet_reviews = 0;
  interest::pb::Frame frame;
  frame.set_leave_carrier(id_);
  host_.send(peer, frame, {}, true);
}

void Carrier::on_report(PeerRef from, const interest::pb::Frame& frame) {
  if (!is_active() || frame.carrying() != id_) return;
  Recipient& recipient = recipients_[from];
  if (recipient.standing == Standing::outside) {
    dismiss(from, recipient);
    return;
  }
  recipient.standing = Standing::member;
  if (phase_ == Phase::forming) limit_wait_for_members();
  if (!recipient.first_load) recipient.first_load = next_load();
  if (frame.next_load() <= recipient.next_load) return;
  recipient.next_load = std::max(recipient.next_load, std::min(frame.next_load(), next_load()));
  recipient.quiet_reviews = 0;
  recipient.missed_loads = frame.missed_loads();
  while (!unreported_.empty() && unreported_.front().number < recipient.next_load) {
    delivered_.add(unreported_.front().bytes, host_.env.now());
    unreported_.pop_front();
  }
}

// Once most have joined, the loads do not wait for a peer that is late. It gets direct copies.
void Carrier::limit_wait_for_members() {
  const auto has_joined = [](const auto& one) { return one.second.standing == Standing::member; };
  if (2 * static_cast<std::size_t>(std::ranges::count_if(recipients_, has_joined)) <= members_)
    return;
  using scribe::ReceiverPace;
  const Duration usual = host_.env.now() - forming_since_;
  starts_by_ =
      std::min(starts_by_, forming_since_ + ReceiverPace::grace + ReceiverPace::factor * usual);
  host_.env.wake_at(starts_by_);
}

void Carrier::exclude(PeerRef peer) {
  Recipient* recipient = find_mapped(recipients_, peer);
  if (recipient == nullptr) return;
  recipient->wanted = {};
  if (recipient->standing != Standing::outside) dismiss(peer, *recipient);
}

void Carrier::doubt(PeerRef peer) {
  Recipient* recipient = find_mapped(recipients_, peer);
  if (recipient == nullptr || recipient->standing != Standing::member) return;
  recipient->standing = Standing::invited;
  recipient->first_load.reset();
  invite(peer, *recipient);
}

// --- Starting and stopping ---

void Carrier::start() {
  const auto is_own = [this] {
    return host_.pastry.is_root(scribe::group_id(scribe::carrier_group(id_), Id::bits));
  };
  id_ = host_.env.random().next();
  for (int tries = 0; tries < name_tries_max && !is_own(); ++tries) ++id_;
  phase_ = Phase::forming;
  forming_since_ = host_.env.now();
  starts_by_ = host_.env.now() + 2 * host_.heartbeat() + host_.pastry.round_trips().for_answer();
  members_ = 0;
  idle_reviews_ = 0;
  wasteful_reviews_ = 0;
  for (auto& [peer, recipient] : recipients_) invite(peer, recipient);
}

// Channels and direct paths send directly what is then missing.
void Carrier::stop() {
  for (auto& [peer, recipient] : recipients_)
    if (recipient.standing != Standing::outside) dismiss(peer, recipient);
  writer_.seal();
  unreported_.clear();
  phase_ = Phase::idle;
}

// Does without a carrier for a while. Each new attempt costs all of its members something, so the
// wait grows, and jitter keeps several publishers from trying at the same time.
void Carrier::give_way() {
  stop();
  const Duration longest = barred_heartbeats_max * host_.heartbeat();
  if (host_.env.now() > barred_until_ + longest) bar_ = {};
  bar_ = std::clamp(4 * bar_, longest / 16, longest);
  barred_until_ = host_.env.now() + host_.env.random().jittered(bar_, 0.5);
}

// The members are not dismissed, because relays may still have loads for them.
void Carrier::close() {
  recipients_.clear();
  writer_.seal();
  phase_ = Phase::closed;
}

void Carrier::on_invitation(PeerRef from, std::uint64_t rate) {
  const MonoTime now = host_.env.now();
  std::erase_if(other_rates_, [&](const auto& one) { return one.second.expires_at < now; });
  other_rates_[from] = {rate, now + 2 * host_.heartbeat()};
}

// The number of receivers of an average message, if more than a third of the recipients do not want
// it.
std::optional<double> Carrier::sparse_fan_out() const {
  const std::uint64_t copies = copies_.rate(host_.env.now());
  const std::uint64_t offered = offered_.rate(host_.env.now());
  if (3 * copies >= 2 * recipients_.size() * offered) return std::nullopt;
  return static_cast<double>(copies) / static_cast<double>(offered);
}

// A peer relays all carriers that it is in. If they exceed its link together, and exceed its own
// copies, then those are the cheaper way.
bool Carrier::would_overload() const {
  const MonoTime now = host_.env.now();
  const std::uint64_t own = offered_.current_rate(now);
  std::uint64_t all = own;
  for (const auto& [peer, other] : other_rates_)
    if (now <= other.expires_at) all += other.rate;
  const scribe::Crowding& crowding = host_.scribe.crowding();
  return sparse_fan_out() && all > copies_.current_rate(now) &&
         all > std::max(crowding.link_rate(), crowding.send_rate()) * 5 / 4;
}

// Whether the carrier is behind, and delivers clearly less than direct copies would.
bool Carrier::is_wasteful() const {
  const MonoTime now = host_.env.now();
  const std::optional<double> fan_out = sparse_fan_out();
  return fan_out && !unreported_.empty() && now > unreported_.front().at + host_.heartbeat() &&
         *fan_out * static_cast<double>(delivered_.current_rate(now)) <
             0.6 * static_cast<double>(host_.scribe.crowding().send_rate());
}

void Carrier::review() {
  const MonoTime now = host_.env.now();
  reviews_ = (reviews_ + 1) % carrier_reviews_per_heartbeat;
  if (phase_ == Phase::running) {
    review_members();
    if (is_drained()) unreported_.clear();
    wasteful_reviews_ = is_wasteful() ? wasteful_reviews_ + 1 : 0;
    idle_reviews_ = !is_drained() || unadmitted_bytes_ != 0 ? 0 : idle_reviews_ + 1;
    if (wasteful_reviews_ > wasteful_reviews_max) {
      give_way();
    } else if (idle_reviews_ > carrier_lifetime * carrier_reviews_per_heartbeat) {
      stop();
    } else if (reviews_ == 0) {
      // This keeps the plan, frees old loads, and shows the members that a last load was lost.
      writer_.add_record({}, {});
      seal_at_ = std::min(seal_at_, now + load_delay_max);
    }
  }
  std::erase_if(recipients_, [&](const auto& one) {
    return one.second.standing == Standing::outside && one.second.wanted.rate(now) == 0;
  });
  const bool rests = recipients_.empty() && !is_active();
  review_at_ = rests ? never : now + host_.heartbeat() / carrier_reviews_per_heartbeat;
}

void Carrier::review_members() {
  const MonoTime now = host_.env.now();
  members_ = 0;
  for (auto& [peer, recipient] : recipients_) {
    if (recipient.standing == Standing::outside) continue;
    ++members_;
    // A peer that is only invited has no loads to report yet.
    const bool reports_loads = recipient.next_load != 0;
    if (reports_loads) ++recipient.quiet_reviews;
    const bool is_silent = reports_loads && recipient.quiet_reviews > quiet_reviews_max;
    if (is_silent || (recipient.wanted.rate(now) < offered_.rate(now) / dismissed_share &&
                      unadmitted_bytes_ == 0)) {
      dismiss(peer, recipient);
    } else if (reviews_ == 0) {
      send_invitation(peer);
    }
  }
}

}  // namespace canopy::channel
