#include "canopy/commands/join/join_delivery.hpp"

#include <fmt/format.h>

#include "canopy/commands/join/join_request.hpp"
#include "canopy/output/output.hpp"
#include "canopy/output/values.hpp"
#include "canopy/process/shell_check.hpp"
#include "overlay/wire/named_batch.hpp"

namespace canopy::tools {

void JoinDelivery::receive(Membership& member, const control::AnswerEnvelope& answer) {
  const control::Answer& header = answer.header;
  if (!header.has_joined() && !header.has_failure() && needs_until(member)) {
    find_until(member);
    if (state_.is(member.index, GroupState::complete) || join_.finished()) return;
  }
  const bool has_messages = client::message_count(header) != 0;
  if (header.has_joined() && !state_.has_joined(member.index))
    member.end.set_start(header.position().sequence());
  if (header.has_joined()) member.named = header.joined().pattern();
  if (member.named && has_messages)
    join_.printer.set_matched_name(
        member, header.matched_name().empty() ? member.group.name : header.matched_name());
  dispatch(member, answer);
  // A gap that makes the command fail is not committed, so the next run reports it again.
  if (header.has_position() && !has_messages && !state_.has(JoinStop::loss) &&
      !member.end.is_after_until(header.position().sequence()))
    pass(member, header.position().epoch(), header.position().sequence());
  if (header.has_position())
    member.position = header.position();
  else if (header.has_joined())
    member.position.reset();
  check_until(member);
}

void JoinDelivery::receive_deferred() {
  const Backlog::Entry next = join_.backlog.pop();
  Membership& member = join_.members[next.member];
  join_.backlog.current() = {next.member, client::message_count(next.answer.header),
                             next.returnable, next.earlier};
  if (!state_.is(member.index, GroupState::complete)) receive(member, next.answer);
  join_.backlog.current() = {};
}

void JoinDelivery::report_urgent() {
  while (can_report() && !join_.over()) {
    const Backlog::Entry next = std::move(join_.backlog.urgent().front());
    join_.backlog.urgent().pop_front();
    receive(join_.members[next.member], next.answer);
  }
}

void JoinDelivery::dispatch(Membership& member, const control::AnswerEnvelope& answer) {
  const control::Answer& header = answer.header;
  switch (header.what_case()) {
    case control::Answer::kMessage: return on(member, header.message(), answer.content());
    case control::Answer::kMessageBatch: return on(member, header.message_batch(), answer.body);
    case control::Answer::kNoLast: return join_.printer.no_last(member);
    case control::Answer::kJoined: return on(member, header.joined());
    case control::Answer::kPresence: return join_.printer.presence(member, header.presence());
    case control::Answer::kLost: return report_loss(member, header.lost());
    case control::Answer::kGap: return on(member, header.gap());
    case control::Answer::kFailure: return end(member, header.failure());
    case control::Answer::kDone: return state_.end(member.index, GroupState::complete);
    default: return;  // of a later version
  }
}

void JoinDelivery::on(Membership& member, const control::Joined& joined) {
  check_joined(command_, member.label, joined);
  member.retry_reason.clear();
  const bool again = state_.has_joined(member.index);
  state_.on_joined(member.index);
  member.group = from_proto(joined.group());  // with its creator
  join_.printer.joined(member, joined, again);
}

void JoinDelivery::on(Membership& member, const control::Message& message,
                      const wire::Content& content) {
  take(member, message, content.headers, content.payload.view());
  if (!exec_) count_progress(content.payload.size(), 1, message.anycast() || join_.shares());
}

void JoinDelivery::on(Membership& member, const control::MessageBatch& run, const Buffer& batch) {
  control::Message message;
  *message.mutable_id() = run.id();
  message.set_epoch(run.epoch());
  message.set_stored_at_ms(run.stored_at_ms());
  message.set_position(run.position());
  wire::Headers headers;
  for (wire::BatchReader reader(batch.view(), run.count());
       !reader.done() && !state_.has_enough();) {
    std::string_view content = reader.next();
    if (run.named()) {
      const wire::NamedEntry entry = wire::NamedEntry::parse(content);
      join_.printer.set_matched_name(member, entry.name);
      message.mutable_id()->set_sequence(entry.number);
      content = entry.content;
    }
    const std::string_view payload = wire::BatchReader(content, 1).next_payload(headers);
    if (!take(member, message, headers, payload)) break;
    message.mutable_id()->set_sequence(message.id().sequence() + 1);
    message.set_position(message.position() + 1);
  }
  if (!exec_) count_progress(batch.size(), run.count(), join_.shares());
}

void JoinDelivery::on(Membership& member, const control::Gap& gap) {
  join_.printer.gap(member, member.end.clipped(gap));
  join_.note_loss();
}

void JoinDelivery::end(Membership& member, const control::Failure& failure) {
  state_.end(member.index, GroupState::failed);
  join_.printer.ended(member, failure, state_.has_joined(member.index));
}

// Returns false if this message and all later ones are left for the next run.
bool JoinDelivery::take(Membership& member, const control::Message& message,
                        const wire::Headers& headers, std::string_view payload) {
  if (member.end.excludes(message)) {
    state_.end(member.index, GroupState::complete);
    return false;
  }
  if (!exec_) {
    const std::uint64_t begin = join_.lines.appended();
    join_.printer.append(member, message, headers, payload);
    if (join_.shares() || message.anycast()) join_.work.printed(*member.work, begin);
  } else if (!execute(member, message, headers, payload)) {
    return false;
  }
  state_.on_message();
  if (message.epoch() != 0) pass(member, message.epoch(), message.position());
  return true;
}

bool JoinDelivery::execute(const Membership& member, const control::Message& message,
                           const wire::Headers& headers, std::string_view payload) {
  const bool is_work = join_.shares() || message.anycast();
  join_.work.poll();
  if (!join_.finished()) settle_recall();
  report_urgent();
  join_.lines.drain();  // events keep their place before the command's output
  join_.note_time();
  if (join_.finished() || join_.backlog.current().returned) return false;
  if (is_work) ++member.work->started;
  const std::string& group = join_.printer.message_label(member);
  const int status = exec_->run(group, message, headers, payload, attend_);
  --join_.backlog.current().messages;
  if (status == 0) count_progress(payload.size(), 1, is_work);
  // A message that makes its command fail would end one worker after another.
  if (is_work && (status == 0 || !(stop_requested() || (state_.received() == 0 &&
                                                        is_mistyped(*command_.exec, status)))))
    join_.work.command_ended(*member.work);
  if (status == 0 || stop_requested()) return status == 0;
  const bool stored = message.epoch() != 0;
  throw Failure(fmt::format(
      "{}: the command failed with status {}{}{}", group, status,
      stored ? fmt::format(" for message #{}", message.position()) : "",
      stored && member.consumer ? ", which was not committed: the next run starts with it" : ""));
}

// Everything up to this position has been printed or processed.
void JoinDelivery::pass(Membership& member, std::uint64_t epoch, std::uint64_t sequence) {
  if (!member.consumer) return;
  if (exec_)
    member.consumer->processed(epoch, sequence, join_.deadline);
  else
    member.consumer->printed(epoch, sequence);
}

// A daemon counts only the work that it has sent itself.
void JoinDelivery::count_progress(std::size_t bytes, std::uint32_t count, bool is_work) {
  join_.lines.commit(
      {wire::flow_bytes(bytes, count), is_work && !join_.backlog.current().earlier ? count : 0});
}

void JoinDelivery::report_loss(Membership& member, const control::Lost& lost) {
  if (control::cause_of(lost.cause()) == LossCause::restored) member.end.forget_positions();
  join_.printer.lost(member, lost);
  join_.note_loss();
}

void JoinDelivery::report_work(Membership& member, bool may_print) {
  if (const std::uint64_t count = std::exchange(member.work->passed_on, 0); count != 0)
    complain(fmt::format("{}: handed {} {} back to the other workers", member.label, count,
                         count == 1 ? "message" : "messages"));
  const std::uint64_t count = std::exchange(member.work->discarded, 0);
  if (count == 0) return;
  complain(fmt::format("{}: {} {} lost, because no other worker could take over", member.label,
                       count, count == 1 ? "message" : "messages"));
  join_.note_loss();
  if (!join_.context.json || !may_print) return;
  control::Lost lost;
  lost.set_count(count);
  lost.set_cause(static_cast<std::uint32_t>(LossCause::not_subscribed));
  report_loss(member, lost);
}

void JoinDelivery::settle_recall() {
  if (!join_.work.is_recalled()) return;
  join_.backlog.set_awaits_answer(true);
  join_.work.settle();
  join_.backlog.set_awaits_answer(false);
  for (Membership& member : join_.members) report_work(member, true);
}

bool JoinDelivery::needs_until(const Membership& member) const {
  return state_.has_joined(member.index) && state_.is_active(member.index) &&
         member.end.needs_until();
}

Membership* JoinDelivery::member_to_end() const {
  if (!ReplayEnd::is_by_time(command_)) return nullptr;
  for (Membership& member : join_.members)
    if (needs_until(member)) return &member;
  return nullptr;
}

void JoinDelivery::find_until(Membership& member) {
  const auto stop = [this] {
    join_.note_time();
    return join_.finished();
  };
  about(member.label,
        [&] { member.end.find_until(join_.context.client.address(), member.group, stop); });
  check_until(member);
}

// Ends the membership if everything up to --until has been taken.
void JoinDelivery::check_until(Membership& member) {
  if (!member.position || !member.end.reaches_until(member.position->sequence()) ||
      state_.is(member.index, GroupState::complete) || join_.finished())
    return;
  state_.end(member.index, GroupState::complete);
  member.end.warn_if_empty(member.label);
}

}  // namespace canopy::tools
