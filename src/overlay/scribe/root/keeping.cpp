#include "overlay/scribe/root/keeping.hpp"

#include <algorithm>

#include <canopy/error.hpp>

namespace canopy::scribe {

namespace {

// How long a change may wait for its copies. It is less than the time that the request has, so that
// the answer still reaches the asker. The death of a holder is noticed within it.
Duration keeping_time(const Environment& core, std::uint32_t within_ms) {
  const Duration most = core.operation_time(core.config.request_timeout);
  const Duration within = within_ms == 0 ? most : std::chrono::milliseconds(within_ms);
  return std::min(within, most) * 4 / 5;
}

constexpr std::size_t waits_max = 4096;

}  // namespace

void Keeping::when_kept(const Id& id, PeerRef asker, std::uint32_t within_ms, Completion done) {
  if (waits_.size() >= waits_max) {
    done(errc::unconfirmed);
    return;
  }
  const MonoTime deadline = core_.start_timer(core_.now() + keeping_time(core_, within_ms));
  if (deadline == never) {  // Without maintenance, no timer could end the wait.
    done({});
    return;
  }
  states_.transfers().prefer(id);
  waits_.push_back({id, asker, std::move(done), deadline});
  look_after_kept();
}

void Keeping::look_after_kept() {
  if (waits_.empty()) return;
  std::vector<std::pair<Completion, boost::system::error_code>> over;
  std::erase_if(waits_, [&](Wait& wait) {
    const RootRecord* record = states_.registry().find(wait.group);
    boost::system::error_code error;
    if (!record) {
      error = errc::unconfirmed;
    } else if (!is_kept(wait.group, *record)) {
      // The group was deleted or handed over, so this node's reviews do not replicate it.
      if (!record->is_own()) states_.spread(wait.group, *record);
      if (core_.now() < wait.deadline) return false;
      error = errc::unconfirmed;
    } else if (!core_.events.is_recorded(record->state)) {
      core_.events.record(record->state, [done = std::move(wait.done)] { done({}); });
      return true;
    }
    over.emplace_back(std::move(wait.done), error);
    return true;
  });
  for (const auto& [done, error] : over) done(error);
}

void Keeping::note_change(const Id& id) {
  core_.events.root_state_changed(id);
  if (core_.config.keeps_states) disk().changed.insert(id);
}

void Keeping::write_changes() {
  if (!disk_ || disk_->changed.empty()) return;
  const std::set<Id> changed = std::exchange(disk().changed, {});
  for (const Id& id : changed) {
    const RootRecord* record = states_.registry().find(id);
    if (record && is_persistent(record->state)) {
      disk().written.try_emplace(id);
      wire::GroupState state = RootRegistry::told(*record, core_.now());
      // The disk keeps the definition, but not what describes the present root's work.
      state.awaits_claims = false;
      state.forget_publishers();
      state.requests.clear();
      core_.upcalls.call(
          [&events = core_.events, state = std::move(state)] { events.keep_state(state); });
    } else if (disk().written.contains(id)) {
      disk().written.erase(id);
      core_.upcalls.call([&events = core_.events, id] { events.forget_state(id); });
    }
  }
}

void Keeping::on_written(const Id& id, std::uint64_t epoch, std::uint64_t version) {
  const auto written = disk().written.find(id);
  if (written != disk().written.end()) written->second = {epoch, version};
  look_after_kept();
}

bool Keeping::is_kept(const Id& id, const RootRecord& record) {
  if (core_.config.keeps_states) {
    const auto written = disk().written.find(id);
    const Version version{record.state.epoch, record.state.version};
    if (written == disk().written.end() || written->second != version) return false;
  }
  return states_.is_replicated(id, record);
}

}  // namespace canopy::scribe
