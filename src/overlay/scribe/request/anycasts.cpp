#include "overlay/scribe/request/anycasts.hpp"

#include <algorithm>
#include <utility>

#include "base/find.hpp"
#include "overlay/scribe/common/group_name.hpp"
#include "overlay/wire/batch.hpp"

namespace canopy::scribe {

namespace {

constexpr std::size_t idle_lines_max = 4096;
constexpr std::size_t streamed_anycasts_max = 65'536;

}  // namespace

// --- Starting ---

std::size_t Anycasts::room(bool streamed) const {
  if (streamed) return streamed_anycasts_max - (state_ ? state_->streamed : 0);
  const std::size_t limit = std::max<std::size_t>(core_.config.pending_publishes_max, 1);
  return limit - std::min(limit, state_ ? state_->messages : 0);
}

errc Anycasts::refusal(const wire::GroupName& name, const Buffer& body, bool streamed) const {
  if (core_.departing) return errc::shutting_down;
  if (!core_.pastry.active()) return errc::not_active;
  if (!valid_name(name)) return errc::bad_name;
  if (body.size() > core_.config.body_max) return errc::too_large;
  // One message always fits, however large.
  const bool full =
      state_ && state_->messages + state_->streamed != 0 &&
      (room(streamed) == 0 || state_->bytes + body.size() > core_.config.pending_bytes_max);
  return full ? errc::queue_full : errc{};
}

wire::MessageId Anycasts::start(const wire::GroupName& name, Buffer body, const AnycastTerms& terms,
                                AnycastCompletion done) {
  const errc error = refusal(name, body, terms.stream != 0);
  const std::size_t free = room(terms.stream != 0);
  const auto count =
      error != errc{} ? 0 : static_cast<std::uint32_t>(std::min<std::size_t>(terms.count, free));
  if (count < terms.count) {
    const AnycastOutcome refused{
        error != errc{} ? error : errc::queue_full, {}, {}, count, terms.count - count};
    core_.upcalls.call([done, refused] { done(refused); });
    if (count == 0) return {};
    body = wire::slice_batch(body, terms.count, 0, count);
  }
  const Id group = group_id(name, core_.pastry.config().id_bits);
  wire::MessageId id = core_.next_message_id(count);
  id.sequence -= count - 1;
  const MonoTime now = core_.now();
  const Duration within = terms.within == Duration::zero()
                              ? core_.operation_time(core_.config.request_timeout) +
                                    3 * transfer_time(core_.config, body)
                              : terms.within;
  add({group, false, terms.patience, core_.access.prove(group, wire::Right::publish, terms.key)},
      {id.sequence, count, std::move(body), 0, now, now + within,
       std::make_shared<AnycastLine::Caller>(
           AnycastLine::Caller{id.sequence, std::move(done), terms.stream, within})});
  return id;
}

void Anycasts::begin(Request request) {
  const wire::Anycast& message = request.message;
  const std::uint64_t sequence = message.id.sequence;
  add({message.group, true, request.patience, message.proof, message.passed_over},
      {sequence, 1, message.body, 0, request.since, request.deadline,
       std::make_shared<AnycastLine::Caller>(
           AnycastLine::Caller{sequence, std::move(request.done)})});
}

Anycasts::Key Anycasts::key_of(const AnycastLine::Terms& terms) {
  return {terms.group, terms.wants_reply, terms.patience,
          terms.proof ? terms.proof->key : PublicKey{}};
}

// A request that must avoid some members has a line to itself.
void Anycasts::add(AnycastLine::Terms terms, Run run) {
  if (!state_) state_ = std::make_unique<State>();
  State& state = *state_;
  std::uint64_t number = state.lines_made + 1;
  if (terms.passed_over.empty())
    number = state.shared.try_emplace(key_of(terms), number).first->second;
  state.lines_made = std::max(state.lines_made, number);
  if (terms.wants_reply) state.line_of[run.first] = number;
  run.charged = run.body.size();
  (run.caller->stream != 0 ? state.streamed : state.messages) += run.count;
  state.bytes += run.charged;
  AnycastLine::Host& host = *this;
  state.lines.try_emplace(number, core_, table_, host, number, std::move(terms))
      .first->second.add(std::move(run));
}

AnycastLine* Anycasts::find(std::uint64_t number) {
  return state_ ? find_mapped(state_->lines, number) : nullptr;
}

// --- For the lines ---

// A search may be answered by this node, and the line must not be called from within.
void Anycasts::launch(std::uint64_t line, const wire::Anycast& search) {
  state_->line_of[search.id.sequence] = line;
  core_.upcalls.call([this, search] {
    if (const Group* group = table_.find(search.group); group && group->in_tree()) {
      visits_.visit(search);
    } else {
      core_.pastry.route(search.group, search);
    }
  });
}

void Anycasts::transmit(PeerRef member, wire::Message message) {
  if (member != core_.self) return core_.send(member, std::move(message));
  core_.upcalls.call(
      [this, message = std::move(message)] { taker_.tell(core_.self, wire::Message(message)); });
}

void Anycasts::finish(const Run& run, boost::system::error_code error, PeerRef member) {
  const PeerDescriptor& self = core_.env.peers()[core_.self];
  const AnycastOutcome outcome{error,
                               {self.id, self.incarnation, run.first},
                               member,
                               static_cast<std::uint32_t>(run.first - run.caller->first),
                               run.count};
  core_.upcalls.call([caller = run.caller, outcome] { caller->done(outcome); });
  release(run);
}

void Anycasts::release(const Run& run) {
  (run.caller->stream != 0 ? state_->streamed : state_->messages) -= run.count;
  state_->bytes -= run.charged;
  state_->line_of.erase(run.first);
}

void Anycasts::wake(std::uint64_t line, MonoTime at) {
  core_.start_timer(state_->timers, line, at);
}

std::uint32_t Anycasts::next_turn(const Id& group) { return visits_.balancer().next_turn(group); }

// --- Answers ---

void Anycasts::on(const wire::AnycastReply& reply) {
  const PeerDescriptor& self = core_.env.peers()[core_.self];
  if (reply.id.publisher != self.id || reply.id.incarnation != self.incarnation || !state_) return;
  const auto found = state_->line_of.find(reply.id.sequence);
  if (found == state_->line_of.end()) return;
  const std::uint64_t number = found->second;
  state_->lines.at(number).on(reply);
  close_if_spent(number);
}

void Anycasts::on(PeerRef from, const wire::AnycastInvitation& invitation) {
  AnycastLine* line = find(invitation.line);
  if (line && line->terms().group == invitation.group &&
      line->terms().wants_reply == invitation.wants_reply) {
    line->on(from, invitation);
  } else if (invitation.search == wire::MessageId{}) {
    transmit(from,
             wire::AnycastWithdrawal{invitation.group, invitation.line, invitation.wants_reply});
  }
}

void Anycasts::on(PeerRef from, const wire::AnycastReceipt& receipt) {
  AnycastLine* line = find(receipt.line);
  if (!line) return;
  line->on(from, receipt);
  close_if_spent(receipt.line);
}

// --- The end ---

void Anycasts::forget(std::uint64_t sequence) {
  if (!state_) return;
  const auto found = state_->line_of.find(sequence);
  if (found == state_->line_of.end()) return;
  const std::uint64_t number = found->second;
  if (const auto run = state_->lines.at(number).remove(sequence)) release(*run);
  close_if_spent(number);
}

void Anycasts::close_if_spent(std::uint64_t number) {
  const auto found = state_->lines.find(number);
  const AnycastLine& line = found->second;
  if (!line.empty()) return;
  if (line.terms().passed_over.empty()) {
    if (!line.is_spent() && state_->lines.size() <= idle_lines_max) return;
    state_->shared.erase(key_of(line.terms()));
  }
  state_->timers.cancel(number);
  state_->lines.erase(found);
}

void Anycasts::tick() {
  if (!state_) return;
  for (const std::uint64_t number : state_->timers.take_due(core_.now())) {
    state_->lines.at(number).tick();
    close_if_spent(number);
  }
}

void Anycasts::unreachable(PeerRef peer) {
  if (!state_) return;
  for (auto& [number, line] : state_->lines) line.unreachable(peer);
}

void Anycasts::peer_failed(PeerRef peer) {
  if (!state_) return;
  for (auto& [number, line] : state_->lines) line.peer_failed(peer);
}

void Anycasts::shut_down() {
  if (!state_) return;
  for (auto& [number, line] : state_->lines) line.fail_all(errc::shutting_down);
  state_.reset();
}

}  // namespace canopy::scribe
