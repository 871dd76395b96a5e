#include "overlay/scribe/recovery/surveys.hpp"

namespace canopy::scribe::recovery {
namespace {

// A node passes on at most this many surveys of one group in a heartbeat interval.
constexpr int survey_pause_share = 10;
// A survey that is not repeated is forgotten after this many intervals.
constexpr int survey_heartbeats = 15;

}  // namespace

void Surveys::on_survey(Group& group, PeerRef from, const wire::RecoveryData& data,
                        const Survey& survey) {
  Open& open = open_[data.group];
  for (const PeerRef peer : data.peers) {
    // A reply that had not heard this witness could hide a loss, so the survey gets none.
    const bool has_room = add_witness(open.witnesses, peer);
    if (!has_room) return;
  }
  // The asker's oldest question stays, or its repeats would outrun the answers of a slow link. So
  // does its previous one, whose final reply may be on its way while the oldest is out of date.
  if (open.askers.count(from) > 2) open.askers.erase(std::next(open.askers.lower_bound(from)));
  open.askers.emplace(from, Asker{survey.number, last_number_ + 1});
  const MonoTime due = open.passed_at + context_.heartbeat() / survey_pause_share;
  open.is_due = true;
  if (context_.now() >= due) return pass_on(group, data.group, open);
  context_.core.start_timer(timers_, data.group, due);
}

void Surveys::pass_on(Group& group, const Id& id, Open& open) {
  Environment& core = context_.core;
  open.is_due = false;
  open.passed_at = context_.now();
  ++last_number_;
  open.passed = last_number_;
  core.start_timer(timers_, id, context_.now() + survey_heartbeats * context_.heartbeat());
  open.was_passed_as_root = group.standing() == Standing::root;
  if (open.was_passed_as_root) {
    for (const PeerRef peer : std::exchange(open.witnesses, {}))
      ledgers_.note_witness(group, id, peer);
    for (const wire::PathRef& path : group.paths())
      ledgers_.note_witness(group, id, path.publisher);
    ledgers_.ask_witnesses(id);
    const SurveyReply reply{open.passed, ledgers_.publishers(id)};
    const Publishers& list = reply.publishers;
    // A list that is not final is sent too if it has any content, so that members can start
    // fetching.
    if (list.is_final || list.gap_age_ms || !list.marks.empty()) on_reply(group, id, reply);
  } else if (group.parent()) {
    context_.send(group.parent(),
                  {.group = id, .body = encode(Survey{open.passed}), .peers = open.witnesses});
  }
}

void Surveys::ledger_changed(Group& group, const Id& id) {
  const Open* open = find_mapped(open_, id);
  if (open == nullptr || group.standing() != Standing::root) return;
  // A survey that was passed on before this node became the root has not named its witnesses to the
  // ledger, so a reply could hide a loss. Otherwise the list belongs to later surveys only. Those
  // must not hold the reply back, because each of them has its witnesses awaited again.
  if (!open->was_passed_as_root && !open->witnesses.empty()) return;
  ledgers_.ask_witnesses(id);
  const SurveyReply reply{open->passed, ledgers_.publishers(id)};
  if (reply.publishers.is_final) on_reply(group, id, reply);
}

void Surveys::on_reply(Group& group, const Id& id, SurveyReply reply) {
  // The ledger may have forgotten streams that ended while this node was away.
  if (const MonoTime absent_until = receiver_.absent_until(group);
      absent_until != MonoTime::min()) {
    std::optional<std::uint32_t>& gap_age_ms = reply.publishers.gap_age_ms;
    gap_age_ms = std::min(gap_age_ms.value_or(UINT32_MAX), age_of(absent_until, context_.now()));
  }
  if (reply.number == 0) {
    for (const Child& child : group.children) answer(group, id, child.peer, reply);
    return answer(group, id, context_.core.self, reply);
  }
  Open* open = find_mapped(open_, id);
  if (open == nullptr) return;
  // Each asker gets one reply, for its newest survey that this one answers. Only a final reply ends
  // the wait.
  std::map<PeerRef, std::uint64_t> answered;
  std::erase_if(open->askers, [&](const auto& asker) {
    if (asker.second.needs > reply.number) return false;
    answered[asker.first] = asker.second.number;
    return reply.publishers.is_final;
  });
  for (const auto& [asker, number] : answered) answer(group, id, asker, {number, reply.publishers});
  if (!open->askers.empty()) return;
  open_.erase(id);
  timers_.cancel(id);
}

void Surveys::answer(Group& group, const Id& id, PeerRef asker, const SurveyReply& reply) {
  if (asker != context_.core.self && asker != resumers)
    return context_.send_down(group, asker, {id, encode(reply)});
  // The member and its resuming subscribers learn from each other's replies, but those answer none
  // of their own questions.
  const SurveyReply unasked{0, reply.publishers};
  const SurveyReply& news = asker == resumers ? reply : unasked;
  receiver_.on_publishers(group, id, asker == resumers ? unasked : reply);
  if (!group.is_member()) return;
  context_.core.upcalls.call(
      [&events = context_.core.events, id, news] { events.surveyed(id, news); });
}

void Surveys::tick() {
  for (const Id& id : timers_.take_due(context_.now())) {
    Group* group = context_.table.find(id);
    if (group != nullptr && open_.at(id).is_due) {
      pass_on(*group, id, open_.at(id));
    } else {
      open_.erase(id);
    }
  }
}

}  // namespace canopy::scribe::recovery
