#include "overlay/interest/known_logs.hpp"

#include <algorithm>

#include "overlay/wire/durable_messages.hpp"

namespace canopy::interest {
namespace {

constexpr std::size_t concurrent_log_checks_max = 32;
constexpr int log_check_interval = 2;  // in heartbeats

}  // namespace

KnownLogs::~KnownLogs() {
  while (!logs_.empty()) forget(logs_.begin()->first);
}

void KnownLogs::confirm(const Id& group, const wire::GroupName& name) {
  auto found = logs_.find(group);
  if (found == logs_.end()) {
    if (logs_.size() >= logs_max_) {
      ++evicted_;
      forget(expiries_.begin()->second);
    }
    found = logs_.emplace(group, Log{name}).first;
    index_.change_name(hash_name(name.creator, name.name), 0, name_flag::created, host_.env.now());
  }
  const MonoTime expires = host_.env.now() + host_.config.deletion_memory;
  if (expires < found->second.expires + host_.heartbeat()) return;
  expiries_.erase({std::exchange(found->second.expires, expires), group});
  expiries_.emplace(expires, group);
}

void KnownLogs::forget(const Id& group) {
  const auto entry = logs_.extract(group);
  if (!entry) return;
  const Log& log = entry.mapped();
  for (const Entry& subject : log.subjects) index_.remove(subject);
  index_.change_name(hash_name(log.name.creator, log.name.name), name_flag::created, 0, {});
  expiries_.erase({log.expires, entry.key()});
}

bool KnownLogs::has_substitute(const Entry& entry) {
  return std::ranges::any_of(entry.targets().logs(), [&](const Entry* other) {
    return other != &entry && other->log() == entry.log();
  });
}

void KnownLogs::keep_subject(const Entry& entry) {
  if (has_substitute(entry)) return;
  const Filter filter = entry.describe();
  const wire::GroupName name{filter.log, filter.name.creator};
  const Id group = scribe::group_id(name, Id::bits);
  confirm(group, name);
  std::list<Entry>& subjects = logs_.at(group).subjects;
  if (subjects.empty()) checks_due_.emplace(host_.env.wake_after({}), group);
  // It is inactive, because the table may also have lost the groups that it matches.
  index_.add({.name = filter.name,
              .token_key = filter.token_key,
              .owner = host_.self(),
              .log = filter.log},
             subjects.emplace_back());
}

void KnownLogs::drop_subjects(Log& log, const std::function<bool(const Entry&)>& is_obsolete) {
  log.subjects.remove_if([&](const Entry& subject) {
    if (!is_obsolete(subject)) return false;
    index_.remove(subject);
    return true;
  });
}

void KnownLogs::check(const Id& group) {
  const auto found = logs_.find(group);
  if (found == logs_.end()) return;
  drop_subjects(found->second, has_substitute);
  if (found->second.subjects.empty()) return;
  ++checks_running_;
  host_.scribe.look(found->second.name, std::bind_front(&KnownLogs::on_definition, this, group));
}

void KnownLogs::on_definition(const Id& group, boost::system::error_code error,
                              const wire::GroupState& state) {
  --checks_running_;
  host_.env.wake_after({});
  if (error_cause(error) == ErrorCause::deleted ||
      (state.created && state.mode != wire::GroupMode::durable))
    forget(group);
  const auto found = logs_.find(group);
  if (found == logs_.end()) return;
  // A definition that a root has rebuilt from its tree has neither a store nor subjects.
  if (state.first_store != 0) {
    durable::Subjects defined;
    durable::parse(state.subjects.view(), defined);
    drop_subjects(found->second, [&](const Entry& subject) {
      return subject.token_key() != defined.token_key() ||
             std::count(defined.patterns().begin(), defined.patterns().end(),
                        subject.targets().name().name) == 0;
    });
  }
  if (!found->second.subjects.empty())
    checks_due_.emplace(host_.env.now() + log_check_interval * host_.heartbeat(), group);
}

void KnownLogs::tick() {
  const MonoTime now = host_.env.now();
  while (!expiries_.empty() && expiries_.begin()->first <= now) forget(expiries_.begin()->second);
  while (!checks_due_.empty() && checks_running_ < concurrent_log_checks_max) {
    const auto [due, group] = *checks_due_.begin();
    if (due > now) return host_.env.wake_at(due);
    checks_due_.erase(checks_due_.begin());
    check(group);
  }
}

}  // namespace canopy::interest
