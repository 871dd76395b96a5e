#include "canopy/commands/join/join_closing.hpp"

#include <fmt/format.h>
#include <poll.h>
#include <unistd.h>

#include "canopy/commands/join/loss_text.hpp"
#include "canopy/output/output.hpp"
#include "canopy/output/output_reader.hpp"

namespace canopy::tools {
namespace {

// How long a worker that is stopped waits to see whether the signal has ended its reader too.
constexpr std::chrono::milliseconds reader_exit_time{250};

// Jobs were dropped behind those that this worker has not got to.
void report_deferred_losses(JoinSession& join, bool may_print) {
  for (const auto& [member, event] : std::exchange(join.losses, {})) {
    const auto* lost = std::get_if<Lost>(&event);
    if (!lost || lost->count == 0) continue;
    if (may_print)
      join.printer.lost(*member, *lost);
    else
      complain(fmt::format("{}: {}", member->label, loss_text(*lost)));
    join.note_loss(Certainty::certain);
  }
}

// The log still has them. A message that has been written in part is completed.
void drop_unwritten_messages(JoinSession& join) {
  for (Membership& member : join.members)
    join.lines.truncate(member.consumer->message_end(join.lines.written()));
}

void await_reader(JoinSession& join) {
  std::uint64_t consumed = 0;
  for (auto give_up_at = Client::Clock::now() + reader_patience;;) {
    if (stop_requested()) drop_unwritten_messages(join);
    join.lines.count_read();
    if (join.lines.consumed() == join.lines.appended() || join.state.has(JoinStop::output_closed))
      return;
    // The rest of the buffer waits for the reader without a limit, as any output does.
    if (std::exchange(consumed, join.lines.consumed()) != join.lines.consumed() ||
        join.lines.written() < join.lines.appended())
      give_up_at = Client::Clock::now() + reader_patience;
    if (stop_overdue() || Client::Clock::now() >= give_up_at)
      return complain("warning: the output has unread messages, which the next run repeats");
    try {
      join.context.client.wait_for_event(std::chrono::milliseconds(5));
    } catch (const OutputClosed&) {
      join.state.stop(JoinStop::output_closed);
    }
  }
}

bool has_unread_jobs(JoinSession& join) {
  join.lines.count_read();
  join.jobs.forget_up_to(join.lines.consumed());
  return !join.jobs.empty() && !join.command.exec;
}

// Nothing more is written. Lines in a pipe are left to its reader, unless that has gone.
void leave_groups(JoinSession& join) {
  if (!join.state.has(JoinStop::output_closed)) join.jobs.forget_up_to(join.lines.written());
  join.lines.truncate(join.lines.written());
  join.jobs.abandon_all();
  for (Membership& member : join.members) member.subscriber.reset();
  const auto has_had_jobs = [](const Membership& member) { return member.report->has_had_jobs; };
  // Otherwise the end of the connection hands back any job that is on its way.
  if (join.shares() || std::ranges::any_of(join.members, has_had_jobs))
    join.context.client.finish();
}

}  // namespace

void leave_work(JoinSession& join, JoinDelivery& delivery) {
  join.state.stop(JoinStop::closing);
  // A pipe whose reader has gone reports an error at once.
  pollfd output{STDOUT_FILENO, 0, 0};
  while (has_unread_jobs(join) && !join.state.has(JoinStop::output_closed)) {
    const bool waits = stop_requested() && !stop_overdue(reader_exit_time);
    if (::poll(&output, 1, waits ? 10 : 0) > 0) join.state.stop(JoinStop::output_closed);
    if (!waits) break;
  }
  const bool may_print =
      !join.state.has(JoinStop::output_closed) && join.lines.written() == join.lines.appended();
  leave_groups(join);
  if (join.shares() && !join.state.has_enough()) report_deferred_losses(join, may_print);
  for (Membership& member : join.members) delivery.report_jobs(member, may_print);
  // The grace of a stop may be over, so one attempt has to do.
  if (may_print) join.lines.write_once();
}

void close_join(JoinSession& join, JoinDelivery& delivery) {
  join.state.stop(JoinStop::closing);
  const std::uint64_t output_end = join.lines.appended();
  if (join.command.consumer.empty() || join.command.exec) {
    try {
      if (!join.state.has(JoinStop::output_closed) && !join.lines.drain() && !join.shares()) {
        complain("warning: the output is full, so the last messages were not written");
        join.note_loss(Certainty::possible);
      }
    } catch (const OutputClosed&) {
      join.state.stop(JoinStop::output_closed);
      leave_work(join, delivery);
      if (join.state.has(JoinStop::loss)) return;
      throw;
    }
  } else {
    await_reader(join);
    join.lines.truncate(join.lines.written());  // the reader may have gone
  }
  if (join.lines.written() < output_end && !join.state.has(JoinStop::output_closed))
    join.state.on_output_cut();
  try {
    for (Membership& member : join.members)
      if (member.consumer && !join.state.is(member.index, GroupState::failed))
        member.consumer->finish();
  } catch (const Failure&) {
    leave_work(join, delivery);
    throw;
  }
  leave_work(join, delivery);
}

}  // namespace canopy::tools
