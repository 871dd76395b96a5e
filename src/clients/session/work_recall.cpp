#include "clients/session/work_recall.hpp"

#include "clients/session/session.hpp"
#include "io/log.hpp"

namespace canopy::clients {
namespace {

constexpr Duration recall_time_max = std::chrono::seconds(3);
constexpr int last_worker_stretch = 12;  // of --limit-departure, for sending it its jobs
constexpr Duration recall_poll_interval = std::chrono::milliseconds(10);

// From `due` on, the daemon hands back unconfirmed work itself.
void await_workers(Hub& hub, MonoTime due, MonoTime deadline, std::function<void()> done) {
  const MonoTime now = hub.timers.now();
  bool waits = false;
  for (const auto& [id, session] : *hub.sessions) waits |= session->recall_work(now >= due);
  if (!waits) return done();
  if (now >= deadline) {
    log::warn(
        "a worker has not fetched its remaining jobs in time, so they may be lost: raise "
        "--limit-departure");
    return done();
  }
  hub.timers.after(recall_poll_interval, [&hub, due, deadline, done = std::move(done)] {
    await_workers(hub, due, deadline, done);
  });
}

}  // namespace

void recall_work(Hub& hub, Duration departure_time_max, std::function<void()> done) {
  const MonoTime due = hub.timers.now() + std::min(departure_time_max, recall_time_max);
  await_workers(hub, due, due + last_worker_stretch * departure_time_max, std::move(done));
}

}  // namespace canopy::clients
