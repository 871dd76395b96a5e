#include "canopy/commands/join/join_delivery.hpp"

#include <climits>

#include <fmt/format.h>

#include "canopy/output/output.hpp"
#include "canopy/process/shell_check.hpp"
#include "overlay/peer/subscriptions/message_run.hpp"
#include "overlay/wire/named_batch.hpp"

namespace canopy::tools {
namespace {

constexpr std::chrono::milliseconds sign_of_life_interval{40};
constexpr std::chrono::seconds loss_query_interval{1};

}  // namespace

void JoinDelivery::take_turn() {
  if (exec_) {
    // The next message is taken only now, so that a stopping daemon can still recall it.
    join_.context.client.poll();
    report_losses();
    join_.lines.drain();  // events keep their place before the command's output
    join_.note_time();
    if (join_.over()) return;
  }
  Membership& member = *join_.ready.front();
  join_.ready.pop_front();
  member.is_ready = false;
  if (!state_.is_active(member.index)) return;
  const std::size_t jobs_before = join_.jobs.count();
  const bool has_more = join_.is_worker() ? take_singly(member) : take_run(member);
  if (has_more) join_.make_ready(member);
  if (!exec_ && join_.jobs.count() != jobs_before) finish_jobs_when_read();
}

// The fast path, which builds no Message for each line. Returns whether there may be more.
bool JoinDelivery::take_run(Membership& member) {
  auto taken = member.subscriber->queue().take_runs(
      1, [this, &member] { join_.make_ready(member); }, UINT64_MAX);
  for (auto& delivery : taken) {
    if (auto* run = std::get_if<Message>(&delivery.event)) {
      delivery.count == 1 ? print_single(member, *run) : print_run(member, *run, delivery.count);
    } else {
      if (!detail::SubscriptionReader::is_skip(delivery.event)) on_notice(member, delivery.event);
      pass(member, delivery.position);
    }
    note_taken(member, delivery.count);
  }
  return !taken.empty();
}

// A worker takes no more than it can do or write at once. Returns whether there may be more.
bool JoinDelivery::take_singly(Membership& member) {
  client::FeedQueue& queue = member.subscriber->queue();
  auto taken = queue.poll(jobs_per_turn(), [this, &member] { join_.make_ready(member); });
  const std::uint64_t output_before = join_.lines.appended();
  bool has_messages = false;
  for (Event& event : taken.events) {
    auto* message = std::get_if<Message>(&event);
    has_messages |= message != nullptr;
    if (!message)
      on_notice(member, event);
    else
      exec_ ? execute(member, *message) : print_single(member, *message);
  }
  if (has_messages)
    line_bytes_ = (join_.lines.appended() - output_before) / taken.events.size() + 1;
  else
    pass(member, queue.position());
  note_taken(member, taken.events.size());
  return taken.has_more;
}

std::size_t JoinDelivery::jobs_per_turn() const {
  constexpr std::size_t file_turn_bytes = std::size_t{64} << 10;
  if (exec_ || line_bytes_ == 0) return 1;
  const std::size_t jobs = (join_.lines.is_file() ? file_turn_bytes : PIPE_BUF) / line_bytes_;
  return std::clamp<std::size_t>(
      jobs, 1, command_.count == 0 ? SIZE_MAX : command_.count - state_.received());
}

void JoinDelivery::note_taken(Membership& member, std::uint64_t events) {
  if (member.earlier == 0) return;
  member.earlier = std::min<std::uint64_t>(member.earlier - std::min(member.earlier, events),
                                           member.subscriber->queue().queued_events());
  if (member.earlier == 0) report_rejoin(member);
}

void JoinDelivery::report_rejoin(Membership& member) {
  if (std::exchange(member.owes_notice, false)) join_.printer.joined(member, 0, true);
}

// --- Notices ---

void JoinDelivery::on_notice(Membership& member, const Event& event) {
  if (const auto* lost = std::get_if<Lost>(&event)) {
    join_.printer.lost(member, *lost);
    join_.note_loss(lost->count == 0 ? Certainty::possible : Certainty::certain);
  } else if (const auto* gap = std::get_if<Gap>(&event)) {
    join_.printer.gap(member, *gap);
    join_.note_loss(gap->last == 0 ? Certainty::possible : Certainty::certain);
  } else if (const auto* presence = std::get_if<Presence>(&event)) {
    join_.printer.presence(member, *presence);
  } else if (std::holds_alternative<NoLast>(event)) {
    join_.printer.no_last(member);
  } else if (const auto* sync = std::get_if<Sync>(&event)) {
    join_.printer.sync(member, sync->state);
  } else if (const auto* detached = std::get_if<Detached>(&event)) {
    on_end(member, detached->reason);
  }
}

void JoinDelivery::on_end(Membership& member, error_code reason) {
  if (reason) return end(member, to_failure(reason));
  state_.end(member.index, GroupState::complete);
  if (!command_.until || member.subscriber->queue().position().sequence > member.start.sequence)
    return;
  const bool has_start = command_.from || !command_.consumer.empty();
  complain(fmt::format("{}: nothing to read between the start at #{} and --until{}", member.label,
                       member.start.sequence + 1,
                       has_start ? "" : ": add --from earliest to read stored messages"));
}

void JoinDelivery::end(Membership& member, const Failure& failure) {
  state_.end(member.index, GroupState::failed);
  join_.printer.ended(member, failure, state_.has_joined(member.index));
}

void JoinDelivery::report_losses() {
  while (can_report_losses()) {
    const JoinSession::Loss next = std::move(join_.losses.front());
    join_.losses.pop_front();
    on_notice(*next.member, next.event);
  }
}

void JoinDelivery::report_jobs(Membership& member, bool may_print) {
  if (const std::uint64_t count = std::exchange(member.report->passed_on, 0); count != 0)
    complain(fmt::format("{}: handed {} back to the other workers", member.label,
                         counted(count, "message")));
  const std::uint64_t count = std::exchange(member.report->lost, 0);
  if (count == 0) return;
  complain(fmt::format("{}: {} lost, because no other worker could take over", member.label,
                       counted(count, "message")));
  join_.note_loss(Certainty::certain);
  if (join_.context.json && may_print)
    join_.printer.lost(member, {count, false, LossCause::not_subscribed});
}

void JoinDelivery::attend() {
  client::Client& library = join_.context.client.library();
  const Clock::time_point now = Clock::now();
  // An event would cut into the command's output.
  if (!is_running_command_ || !join_.context.json) report_losses();
  if (join_.is_worker() && join_.losses.empty() && now >= next_loss_query_) {
    next_loss_query_ = now + loss_query_interval;
    library.ask_for_losses();
  }
  // A running command counts as progress, so that a long job does not look like a stopped reader.
  if (is_running_command_ && now >= next_sign_of_life_) {
    next_sign_of_life_ = now + sign_of_life_interval;
    library.report_processed(1);
  }
}

// --- Messages ---

void JoinDelivery::print_run(Membership& member, Message& run, std::uint32_t count) {
  const bool is_mixed = run.group.name.empty();
  if (is_mixed && node::is_value_run(run)) return print_values(member, run, count);
  if (member.named && !is_mixed) join_.printer.set_matched_name(member, run.group.name);
  for (wire::BatchReader reader(run.payload.view(), count);
       !reader.done() && !state_.has_enough();) {
    std::string_view content = reader.next();
    if (is_mixed) {
      const wire::NamedEntry entry = wire::NamedEntry::parse(content);
      join_.printer.set_matched_name(member, entry.name);
      run.id.sequence = entry.number;
      content = entry.content;
    }
    print(member, run, wire::BatchReader(content, 1).next_payload(run.headers));
    ++run.id.sequence;
    ++run.position;
  }
  join_.lines.commit(wire::flow_bytes(run.payload.size(), count));
}

void JoinDelivery::print_values(Membership& member, const Message& run, std::uint32_t count) {
  node::split_mixed_run(run, count, [&](const Message& value, std::uint32_t /*count*/) {
    if (state_.has_enough()) return;
    if (member.named) join_.printer.set_matched_name(member, value.group.name);
    print(member, value, value.payload.view());
  });
  join_.lines.commit(wire::flow_bytes(run.payload.size(), count));
}

void JoinDelivery::print_single(Membership& member, Message& message) {
  if (member.named) join_.printer.set_matched_name(member, message.group.name);
  print(member, message, message.payload.view());
  join_.lines.commit(wire::flow_bytes(message.payload.size(), 1));
  if (join_.shares() || message.anycast)
    join_.jobs.add(member, std::move(message), join_.lines.appended());
}

// A file takes the lines at once, so its jobs are finished while they are still in the cache.
void JoinDelivery::finish_jobs_when_read() {
  const auto finish = [this] { join_.jobs.finish_up_to(join_.lines.consumed()); };
  if (!join_.lines.is_file()) return join_.lines.watch_closely(finish);
  join_.lines.write_once();
  join_.lines.count_read();
  finish();
}

void JoinDelivery::print(Membership& member, const Message& message, std::string_view payload) {
  join_.printer.append(member, message, payload);
  state_.on_message();
  if (member.consumer && message.epoch != 0)
    member.consumer->printed({message.epoch, message.position});
}

void JoinDelivery::execute(Membership& member, const Message& message) {
  if (member.named) join_.printer.set_matched_name(member, message.group.name);
  const std::string group = join_.printer.message_label(member);
  if (join_.shares() || message.anycast) join_.jobs.add(member, message, TakenJobs::no_line);
  is_running_command_ = true;
  const int status = exec_->run(group, message, [this] { attend(); });
  is_running_command_ = false;
  join_.context.client.postpone_giving_up();
  const bool is_stored = message.epoch != 0;
  if (status == 0) {
    join_.lines.commit(wire::flow_bytes(message.payload.size(), 1));
    join_.jobs.finish_up_to(TakenJobs::no_line);
    state_.on_message();
    if (member.consumer && is_stored)
      member.consumer->processed({message.epoch, message.position}, join_.deadline);
    return;
  }
  if (stop_requested()) return;
  std::string outcome = is_stored ? fmt::format(" for message #{}", message.position) : "";
  if (is_stored && member.consumer)
    outcome += ", which was not committed: the next run starts with it";
  // A mistyped command says nothing about the job, which is then handed back unchanged.
  const bool is_jobs_fault = state_.received() != 0 || !is_mistyped(*command_.exec, status);
  if (!join_.jobs.empty() && is_jobs_fault && !join_.jobs.fail_latest())
    outcome +=
        fmt::format("; the job has failed {} times, and is dropped", TakenJobs::attempts_max);
  throw Failure(fmt::format("{}: the command failed with status {}{}", group, status, outcome));
}

// Everything up to this position has been printed or processed. A gap that makes the command fail
// is not committed, so the next run reports it again.
void JoinDelivery::pass(Membership& member, const StreamPosition& position) {
  if (!member.consumer || position.epoch == 0 || state_.has(JoinStop::loss) ||
      state_.is(member.index, GroupState::failed))
    return;
  exec_ ? member.consumer->processed(position, join_.deadline) : member.consumer->printed(position);
}

}  // namespace canopy::tools
