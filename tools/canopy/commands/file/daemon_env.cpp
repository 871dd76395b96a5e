#include "canopy/commands/file/daemon_env.hpp"

#include "base/text.hpp"
#include "common/escaped.hpp"
#include "files/catalog.hpp"

namespace canopy::tools {
namespace {

constexpr std::chrono::milliseconds transfer_report_interval{500};

files::Locality locality_of(const Context& context, const std::string& name) {
  const GroupName group = group_of(context, name);
  const control::Peer& daemon = context.client.daemon().self();
  return {group.name, group.creator, daemon.name(), control::id_of(daemon.id()),
          context.payload_limit().bytes};
}

}  // namespace

DaemonEnv::DaemonEnv(Context& context, const GroupCommand& command)
    : NodeCalls(context.client),
      NodeEnv(event_loop(), locality_of(context, command.group), *this, command.token,
              "canopy file"),
      context_(context),
      instance_(to_hex(LoopEnv::random_bytes(8))),
      signals_(context.client.io()) {
  if (context.timeout) deadline_ = context.deadline();
  context.client.survive_outages();
}

files::Problem DaemonEnv::run(files::Job& job, const char* role, const Task& on_tick) {
  using Clock = Client::Clock;
  // What a receiver has installed in an earlier run must not count again.
  for (const FileTransfer& transfer : job.transfers()) reported_[transfer.id] = transfer;
  for (Clock::time_point report_at; !job.outcome();) {
    if (stop_requested()) job.stop({errc::cancelled, "it was interrupted"});
    if (deadline_ && Clock::now() >= *deadline_)
      job.stop({errc::timed_out, "--timeout has expired"});
    job.tick();
    if (on_tick) on_tick();
    if (role && Clock::now() >= report_at && *unanswered_reports_ == 0) {
      report(job, role);
      report_at = Clock::now() + transfer_report_interval;
    }
    const auto until = Clock::now() + files::Job::tick_interval;
    context_.client.run([&] { return job.outcome() || Clock::now() >= until; }, until);
  }
  if (role) report(job, role);
  context_.client.run([this] { return *unanswered_reports_ == 0 || context_.client.hung_up(); },
                      Clock::now() + transfer_report_interval);
  return *job.outcome();
}

void DaemonEnv::ask_for_restrictions(const GroupName& group, OnDefinition done) {
  client::restrictions(context_.client.library(), group,
                       client::posted<GroupDefinition>(context_.client.io(), std::move(done)));
}

// This only feeds the console, the metrics and `doctor`, so a refusal is ignored.
void DaemonEnv::report(const files::Job& job, const char* role) {
  auto earlier = std::exchange(reported_, {});
  auto current = std::exchange(failures_, {});
  for (const FileTransfer& transfer : job.transfers()) current[transfer.id] = transfer;
  for (const auto& entry : current) {
    const FileTransfer& transfer = entry.second;
    const FileTransfer& before = earlier[transfer.id];
    reported_[transfer.id] = transfer;
    if (transfer.state > TransferState::running && before.state == transfer.state) continue;
    const auto count = [&](TransferState state) {
      return std::ranges::count(transfer.receivers, state, &ReceiverStatus::state);
    };
    const boost::json::object progress{{"id", transfer.id},
                                       {"instance", instance_},
                                       {"role", role},
                                       {"state", to_string(transfer.state)},
                                       {"label", escaped(files::abridged(transfer.label))},
                                       {"sender", escaped(files::abridged(transfer.sender))},
                                       {"problem", escaped(files::abridged(transfer.problem))},
                                       {"files", transfer.files},
                                       {"bytes", transfer.bytes},
                                       {"done_bytes", transfer.done_bytes},
                                       {"moved_bytes", transfer.moved_bytes},
                                       {"receivers", transfer.receivers.size()},
                                       {"receivers_complete", count(TransferState::complete)}};
    ++*unanswered_reports_;
    client::call_verb(
        context_.client.library(), "report-transfer", {files::status_group(here), here.creator}, {},
        progress,
        client::posted<boost::json::object>(context_.client.io(),
                                            [open = unanswered_reports_](auto&&...) { --*open; }));
  }
}

}  // namespace canopy::tools
