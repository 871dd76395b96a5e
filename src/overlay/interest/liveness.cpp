#include "overlay/interest/liveness.hpp"

#include <algorithm>

namespace canopy::interest {
namespace {

constexpr int sign_lead = 2;     // Signs of life leave this many heartbeats before the digest.
constexpr int age_interval = 5;  // Table::age() is called once in this many heartbeats.
constexpr unsigned busy_mismatches_max = 3;
constexpr std::size_t signs_max = 50'000;  // This many boot marks fit in one digest.

}  // namespace

// The timers start here, because a peer with an empty table runs none.
void Liveness::note_update() {
  const MonoTime now = host_.env.now();
  updated_at_ = now;
  if (age_at_ == never) age_at_ = host_.env.wake_after(age_interval * host_.heartbeat());
  if (digest_at_ != never) return;
  digest_at_ = now + sign_interval * host_.heartbeat();
  sign_at_ = digest_at_ - sign_lead * host_.heartbeat();
}

// An owner must outlast the retention time, so that publishers keep sending to it during an outage.
// Its last sign of life may be a whole interval older than that outage.
unsigned Liveness::silent_rounds_max() const {
  const auto heartbeats = static_cast<int>(host_.config.retention / host_.heartbeat());
  return static_cast<unsigned>(std::max(heartbeats + sign_interval, 3 * sign_interval) /
                               age_interval);
}

void Liveness::on_sign(const pb::Sign& sign) {
  if (digest_at_ == never) note_update();
  if (signs_.size() < signs_max) signs_[sign.owner()] = sign.version();
}

void Liveness::send_digest() {
  const std::set<std::uint64_t> silent = table_.silent_owners(signs_);
  pb::Digest digest;
  digest.set_hash(table_.hash(silent));
  for (const std::uint64_t owner : silent) digest.add_silent(owner);
  rounds_.publish_digest(std::move(digest));
}

bool Liveness::on_digest(const pb::Digest& digest) {
  const MonoTime now = host_.env.now();
  digest_at_ = now + sign_interval * host_.heartbeat();
  sign_at_ = digest_at_ - sign_lead * host_.heartbeat();
  host_.env.wake_at(sign_at_);
  const std::set<std::uint64_t> silent(digest.silent().begin(), digest.silent().end());
  if (silent.contains(host_.own_mark())) changes_.remind();
  const bool agrees = table_.hash(silent) == digest.hash();
  const bool had_unlisted = table_.refresh(silent, agrees);
  // Changes that are on their way explain one difference, but hardly several in a row.
  const bool is_quiet = now >= updated_at_ + host_.heartbeat();
  if (agrees) {
    mismatches_ = 0;
    return false;
  }
  if (!is_quiet && !had_unlisted) {
    ++mismatches_;
    if (mismatches_ != busy_mismatches_max) return false;
  }
  mismatches_ = 0;
  return true;
}

void Liveness::tick() {
  const MonoTime now = host_.env.now();
  if (now >= sign_at_) {
    sign_at_ = never;
    if (changes_.is_started() && table_.has_entries(host_.self())) {
      rounds_.add_sign(host_.own_mark(), changes_.version());
      rounds_.flush();
    }
  }
  if (now >= digest_at_) {
    const bool is_needed = table_.has_entries() || !signs_.empty();
    if (is_needed && host_.scribe.is_root(table_group_id())) send_digest();
    signs_.clear();
    digest_at_ = is_needed ? now + sign_interval * host_.heartbeat() : never;
    sign_at_ = is_needed ? digest_at_ - sign_lead * host_.heartbeat() : never;
  }
  if (now >= age_at_) {
    // The route of an owner that expires may have had a later last message than the group's root.
    const bool has_owners = table_.age(silent_rounds_max(), [this](const wire::GroupName& name) {
      host_.scribe.doubt_last(scribe::group_id(name, Id::bits),
                              table_.bypassed_until(hash_name(name.creator, name.name)));
    });
    age_at_ = has_owners ? now + age_interval * host_.heartbeat() : never;
  }
  host_.env.wake_at(std::min({sign_at_, digest_at_, age_at_}));
}

}  // namespace canopy::interest
