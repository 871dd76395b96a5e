#include "overlay/interest/liveness.hpp"

#include <algorithm>

namespace canopy::interest {
namespace {

// In heartbeats.
constexpr int sign_lead = 2;
constexpr int age_interval = 5;
constexpr unsigned busy_mismatches_max = 3;
constexpr std::size_t signs_max = 50'000;  // their marks fit in one digest

}  // namespace

// A peer with an empty table runs no timer.
void Liveness::note_update() {
  const MonoTime now = updated_at_ = host_.env.now();
  if (age_at_ == never) age_at_ = host_.env.wake_after(age_interval * host_.heartbeat());
  if (digest_at_ != never) return;
  digest_at_ = now + sign_interval * host_.heartbeat();
  sign_at_ = digest_at_ - sign_lead * host_.heartbeat();
}

// An owner's last sign of life may be a whole interval older than its outage.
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
  // Changes that are on their way explain a difference, but hardly several in a row.
  const bool is_quiet = now >= updated_at_ + host_.heartbeat();
  const bool compares =
      !agrees && (is_quiet || had_unlisted || ++mismatches_ == busy_mismatches_max);
  if (agrees || compares) mismatches_ = 0;
  return compares;
}

void Liveness::tick() {
  const MonoTime now = host_.env.now();
  if (now >= sign_at_) {
    sign_at_ = never;
    if (!singles_.is_in_use() && changes_.is_started() && table_.has_entries(host_.self())) {
      rounds_.add_sign(host_.own_mark(), changes_.version());
      rounds_.flush();
    }
  }
  if (now >= digest_at_) {
    const bool is_needed = table_.has_entries() || !signs_.empty();
    if (is_needed && !singles_.is_in_use() && host_.scribe.is_root(table_group_id())) send_digest();
    signs_.clear();
    digest_at_ = is_needed ? now + sign_interval * host_.heartbeat() : never;
    sign_at_ = is_needed ? digest_at_ - sign_lead * host_.heartbeat() : never;
  }
  if (now >= age_at_) {
    const bool has_owners = table_.age(silent_rounds_max(), [this](const wire::GroupName& name) {
      host_.scribe.doubt_last(scribe::group_id(name, Id::bits));
    });
    age_at_ = has_owners ? now + age_interval * host_.heartbeat() : never;
  }
  host_.env.wake_at(std::min({sign_at_, digest_at_, age_at_}));
}

}  // namespace canopy::interest
