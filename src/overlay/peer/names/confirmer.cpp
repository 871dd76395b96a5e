#include "overlay/peer/names/confirmer.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/error_text.hpp"

namespace canopy::peer {
namespace {

using boost::system::error_code;

constexpr std::size_t changes_per_census_max = 64;
// A census is repeated if a peer had a later record, or was silent because it was just leaving.
constexpr unsigned census_attempts = 3;

std::string first_names(const std::set<std::string>& names) {
  constexpr std::size_t named_max = 16;
  std::string text;
  std::size_t named = 0;
  for (const std::string& name : names) {
    if (named == named_max) return text + " ...";
    text += named == 0 ? name : ' ' + name;
    ++named;
  }
  return text;
}

error_code error_of(const calls::Census& census, const Absentees& absentees) {
  if (!absentees.names.empty())
    return with_text(
        errc::unconfirmed, ErrorCause::out_of_reach,
        fmt::format("the change was applied, but is unconfirmed: these daemons are out of reach, "
                    "and may still serve the name without it: {0}. Start or reconnect them, and "
                    "repeat the call. If they are gone for good, first run `canopy ring --forget "
                    "{0}`, but never for a daemon that is only cut off",
                    first_names(absentees.names)));
  for (const auto& [id, entry] : census.entries)
    if (entry.answer.names().cannot_save())
      return explained(errc::unconfirmed, ErrorCause::disk_full, entry.peer.name);
  return {};
}

// A gateway's database restores the durable groups before its peer joins the ring.
error_code lack_of_storage(const calls::Census& census, GroupMode mode) {
  std::set<std::string> founders;
  std::size_t needed = SIZE_MAX;
  for (const auto& [id, entry] : census.entries) {
    const durable::NameStatus& status = entry.answer.names();
    if (status.founders_needed() == 0 || (mode == GroupMode::durable && status.stores_logs()))
      continue;
    founders.insert(entry.peer.name);
    needed = std::min<std::size_t>(needed, status.founders_needed());
  }
  if (founders.size() < needed) return {};
  return with_text(
      errc::no_storage, ErrorCause::none,
      fmt::format("a restricted or durable group must outlast a restart, but the cluster can start "
                  "again from peers that store nothing, and would then treat the name as open and "
                  "not durable. Restart these peers with --data: {}",
                  first_names(founders)));
}

}  // namespace

void Confirmer::require_storage(const wire::GroupName& name, GroupMode mode, Done done) {
  const interest::NameRecord* record = records_.find(name);
  const auto durable = static_cast<std::uint32_t>(wire::GroupMode::durable);
  if (record && record->exists() && (record->restricted != 0 || record->mode == durable))
    return done({});
  checks_.push_back({mode, std::move(done)});
  if (checks_.size() > 1) return;
  sync_.ask_all({}, [this](const calls::Census& census) {
    for (const StorageCheck& check : std::exchange(checks_, {}))
      check.done(lack_of_storage(census, check.mode));
  });
}

bool Confirmer::is_confirmed(const wire::GroupName& name) const {
  const interest::NameRecord* record = records_.find(name);
  return record && record->is_protected() && record->unconfirmed == 0;
}

bool Confirmer::is_unconfirmed(const wire::GroupName& name) const {
  const interest::NameRecord* record = records_.find(name);
  return record && record->is_protected() && record->unconfirmed != 0;
}

void Confirmer::confirm(const wire::GroupName& name, Done done) {
  waiting_.push_back({interest::NameRecords::key_of(name), std::move(done)});
  confirm_next();
}

void Confirmer::confirm_next() {
  if (is_confirming_ || waiting_.empty()) return;
  is_confirming_ = true;
  std::vector<Change> changes;
  for (; !waiting_.empty() && changes.size() < changes_per_census_max; waiting_.pop_front())
    changes.push_back(std::move(waiting_.front()));
  send_records(changes, census_attempts - 1, Records::maybe_behind);
}

void Confirmer::send_records(const std::vector<Change>& changes, unsigned attempts_left,
                             Records own) {
  interest::pb::Names sent;
  for (const Change& change : changes) records_.add_record(change.key, sent);
  durable::Call call;
  call.set_records(sent.SerializeAsString());
  sync_.ask_all(std::move(call), [=, this](const calls::Census& census) mutable {
    // This peer may have missed the record that the root has written. Once it has heard from all
    // peers, any later record belongs to a concurrent change, whose own caller confirms it.
    bool was_outdated = false;
    for (const auto& [id, entry] : census.entries) {
      interest::pb::Names theirs;
      if (!durable::parse(entry.answer.names().other_records(), theirs)) continue;
      records_.take(theirs);
      was_outdated |= own == Records::maybe_behind && interest::has_later_record(theirs, sent);
    }
    const Absentees absentees = absentees_of(census);
    if (attempts_left != 0 && (was_outdated || absentees.includes_silent))
      return send_records(changes, attempts_left - 1,
                          absentees.names.empty() ? Records::caught_up : own);
    const error_code error = error_of(census, absentees);
    const auto complete = [changes](error_code result) {
      for (const Change& change : changes) change.done(result);
    };
    if (error || was_outdated) {
      complete(error ? error : errc::unconfirmed);
    } else {
      for (interest::pb::NameRecord& record : *sent.mutable_records())
        record.set_unconfirmed(false);
      records_.spread(sent, [complete] { complete({}); });
    }
    is_confirming_ = false;
    confirm_next();
  });
}

}  // namespace canopy::peer
