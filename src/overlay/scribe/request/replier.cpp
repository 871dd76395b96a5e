#include "overlay/scribe/request/replier.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include <canopy/error.hpp>

#include "base/find.hpp"
#include "base/lazy.hpp"

namespace canopy::scribe {

namespace {

constexpr unsigned unanswered_max = 4;
constexpr int longest_check_pause = 8;  // heartbeat intervals

}  // namespace

Replier::State::State(const Config& config)
    : room(config.requests_max, config.requests_bytes_max) {}

Replier::State& Replier::ensure() { return get_or_make(state_, core_.config); }

Replier::Open* Replier::find(const wire::MessageId& id) {
  return state_ ? find_mapped(state_->open, id) : nullptr;
}

// --- Having them ---

std::uint32_t Replier::room() const {
  const std::size_t open = state_ ? state_->open.size() : 0;
  const std::uint32_t max = core_.config.requests_max;
  return max - static_cast<std::uint32_t>(std::min<std::size_t>(open, max));
}

void Replier::open(const wire::MessageId& id, PeerRef asker, MonoTime deadline, const Work& work) {
  add(id, asker, deadline, 1, work);
}

const Replier::Work* Replier::work_on(const wire::MessageId& id) {
  const Open* open = find(id);
  return open && open->work && open->outstanding != 0 ? &*open->work : nullptr;
}

void Replier::open(const wire::Multicast& request, std::size_t replies) {
  const PeerRef asker = request.asking.asker;
  if (request.asking.within_ms == 0) return;  // it waits no longer
  if (replies != 0 && room() != 0) {
    return add(request.id, asker, core_.now() + std::chrono::milliseconds(request.asking.within_ms),
               replies, {});
  }
  if (replies != 0) ++core_.counters.requests_refused;
  wire::Reply nothing{.id = request.id, .number = 1, .kind = wire::ReplyKind::declined};
  nothing.last = true;
  ++core_.counters.replies_sent;
  tell(asker, nothing);
}

void Replier::add(const wire::MessageId& id, PeerRef asker, MonoTime deadline, std::size_t replies,
                  const std::optional<Work>& work) {
  State& state = ensure();
  const auto [entry, fresh] = state.open.try_emplace(id);
  if (!fresh) return;
  ++core_.counters.requests_had;
  Open& open = entry->second;
  open.asker = asker;
  open.deadline = deadline;
  open.outstanding = replies;
  open.work = work;
  open.pause = core_.config.heartbeat_interval;
  schedule(id, open);
}

// A timer that fires early is set again, so most requests set theirs only once.
void Replier::schedule(const wire::MessageId& id, Open& open) {
  open.due = std::min(core_.now() + open.pause, open.deadline);
  if (!open.timer || open.due < (*open.timer)->first) start_timer(id, open);
}

void Replier::start_timer(const wire::MessageId& id, Open& open) {
  Timers& timers = state_->timers;
  if (open.timer) timers.erase(*open.timer);
  open.timer = timers.emplace_hint(timers.end(), core_.start_timer(open.due), id);
}

// --- Replying ---

bool Replier::reply(const wire::MessageId& id, std::uint32_t status, Buffer body, Completion done) {
  Open* open = find(id);
  errc error{};
  if (!open || open->outstanding == 0) {
    error = errc::not_awaited;
  } else if (body.size() > core_.config.body_max) {
    error = errc::too_large;
  } else if (!state_->room.has_room_for(body.size())) {
    error = errc::queue_full;
  }
  if (error != errc{}) {
    core_.upcalls.call([done = std::move(done), error] { done(error); });
    return false;
  }
  send(*open, {.id = id, .status = status, .body = std::move(body)}, std::move(done));
  return true;
}

bool Replier::has_unacknowledged_replies() const {
  const auto is_answer = [](const auto& reply) {
    return reply.second.message.kind != wire::ReplyKind::declined;
  };
  return state_ && std::ranges::any_of(state_->open, [&](const auto& request) {
           return std::ranges::any_of(request.second.unacked, is_answer);
         });
}

void Replier::decline(const wire::MessageId& id, bool leaving) {
  Open* open = find(id);
  if (!open || open->outstanding == 0) return;
  wire::Reply reply{.id = id, .kind = wire::ReplyKind::declined};
  reply.status = leaving ? 1 : 0;
  send(*open, std::move(reply), {});
}

void Replier::send(Open& open, wire::Reply reply, Completion done) {
  --open.outstanding;
  reply.number = ++open.replies;
  reply.last = open.outstanding == 0;
  state_->room.take(reply.body.size());
  ++core_.counters.replies_sent;
  open.pause = core_.config.heartbeat_interval;
  const wire::MessageId id = reply.id;
  tell(open.asker, reply);
  open.unacked.emplace(reply.number,
                       Unacked{std::move(reply), std::move(done), open.transit.send()});
  schedule(id, open);
}

template <class Message>
void Replier::tell(PeerRef asker, const Message& message) {
  if (asker == core_.self) {
    core_.upcalls.call([this, local = ToAsker(message)] { asker_(local); });
  } else {
    core_.send(asker, message);
  }
}

// --- The asker's word ---

void Replier::on(PeerRef from, const wire::ReplyAck& ack) {
  Open* open = find(ack.id);
  if (!open || open->asker != from) return;
  open->unanswered = 0;
  if (ack.state == wire::AskerState::over) return close(ack.id, errc::not_awaited);
  acknowledged(*open, ack.number);
  if (open->outstanding == 0 && open->unacked.empty()) close(ack.id, {});
}

void Replier::acknowledged(Open& open, std::uint32_t number) {
  const auto found = open.unacked.find(number);
  if (found == open.unacked.end()) return;
  state_->room.give_back(found->second.message.body.size());
  if (auto done = std::move(found->second.done)) {
    core_.upcalls.call([done = std::move(done)] { done({}); });
  }
  open.unacked.erase(found);
}

void Replier::on(PeerRef from, const wire::RequestCancel& cancel) {
  const Open* open = find(cancel.id);
  if (open && open->asker == from) close(cancel.id, errc::not_awaited);
}

void Replier::close(const wire::MessageId& id, boost::system::error_code reason) {
  const auto found = state_->open.find(id);
  Open& open = found->second;
  for (auto& [number, unacked] : open.unacked) {
    state_->room.give_back(unacked.message.body.size());
    if (!unacked.done) continue;
    core_.upcalls.call([done = std::move(unacked.done), reason] { done(reason); });
  }
  if (open.outstanding != 0) {
    ++core_.counters.requests_over;
    core_.upcalls.call([this, id, reason] { core_.events.request_over(id, reason); });
  }
  if (open.timer) state_->timers.erase(*open.timer);
  state_->open.erase(found);
}

// --- Time ---

void Replier::ask_again(const wire::MessageId& id, Open& open) {
  ++open.unanswered;
  // A copy of a large reply that is still on a slow link would only delay the replies behind it.
  constexpr std::size_t small_reply_bytes = 1024;
  bool has_resent = false;
  for (auto& [number, unacked] : open.unacked) {
    if (unacked.message.body.size() > small_reply_bytes && open.asker != core_.self) {
      open.transit.observe(core_.pastry.link_progress(open.asker),
                           core_.pastry.group_backlog(open.asker, {}) != 0);
      if (!open.transit.has_arrived(unacked.transmission)) continue;
    }
    has_resent = true;
    unacked.transmission = open.transit.send();
    tell(open.asker, unacked.message);
  }
  if (!has_resent) tell(open.asker, wire::RequestCheck{id});
  if (!open.work || has_resent) {
    open.pause = std::min(2 * open.pause, longest_check_pause * core_.config.heartbeat_interval);
  }
  schedule(id, open);
}

void Replier::tick() {
  if (!state_) return;
  for (std::size_t n = 0; n < slice_items_max && next_deadline() <= core_.now(); ++n) {
    const wire::MessageId id = state_->timers.extract(state_->timers.begin()).mapped();
    Open* open = &state_->open.at(id);
    open->timer.reset();
    if (core_.now() >= open->deadline) {
      close(id, errc::timed_out);
    } else if (core_.now() < open->due) {
      start_timer(id, *open);
    } else if (open->unanswered >= unanswered_max) {
      close(id, errc::unreachable);
    } else {
      ask_again(id, *open);
    }
  }
}

void Replier::peer_failed(PeerRef peer) {
  if (!state_) return;
  std::vector<wire::MessageId> vain;
  for (const auto& [id, open] : state_->open) {
    if (open.asker == peer) vain.push_back(id);
  }
  for (const wire::MessageId& id : vain) close(id, errc::unreachable);
}

void Replier::shut_down() {
  if (!state_) return;
  while (!state_->open.empty()) {
    const auto first = state_->open.begin();
    const wire::MessageId id = first->first;
    while (first->second.outstanding != 0) decline(id);
    close(id, errc::shutting_down);
  }
}

}  // namespace canopy::scribe
