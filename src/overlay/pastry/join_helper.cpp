#include "overlay/pastry/join_helper.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

namespace canopy::pastry {

JoinHelper::Verdict JoinHelper::request(PeerRef joiner, const wire::Routed& message) {
  const Id& id = state_.id(joiner);
  if (!current_ || state_.id(current_) == id) {
    current_ = joiner;
    deadline_ =
        state_.now() + state_.config.join_help_timeout + state_.round_trips.for_operation(joiner);
    return Verdict::help;
  }
  const auto same = std::find_if(waiting_.begin(), waiting_.end(), [&](const Waiting& waiting) {
    return state_.id(waiting.joiner) == id;
  });
  if (same != waiting_.end()) {
    *same = {joiner, message};
    return Verdict::wait;
  }
  if (waiting_.size() >= state_.config.join_queue_max) return Verdict::defer;
  waiting_.push_back({joiner, message});
  return Verdict::wait;
}

void JoinHelper::add_rows(wire::JoinRequest& join) const {
  constexpr std::size_t rows_max = 64;  // that a JOIN carries
  const unsigned b = state_.config.b;
  const Id& joiner = state_.id(join.joiner);
  const unsigned shared = shared_prefix_length(state_.self_id, joiner, b);
  const unsigned first = join.rows.empty() ? 0 : join.rows.back().row + 1U;
  for (unsigned index = first; index <= shared && join.rows.size() < rows_max; ++index) {
    wire::TableRow row{static_cast<std::uint8_t>(index), {}};
    for (const auto& entry : state_.table.row(index)) {
      if (state_.id(entry.peer) != joiner) row.peers.push_back(entry.peer);
    }
    if (index == shared) row.peers.push_back(state_.self);
    join.rows.push_back(std::move(row));
  }
}

void JoinHelper::help_join(PeerRef from, const wire::Routed& message) {
  const auto& join = get<wire::JoinRequest>(*message.body);
  const bool is_repeat = current_ == join.joiner;
  switch (request(join.joiner, message)) {
    case Verdict::help: {
      ++state_.counters.joins_helped;
      wire::JoinReply reply{join.nonce, {}, join.rows};
      for (const Leaf& leaf : state_.leaves.all()) {
        if (leaf.id != state_.id(join.joiner)) reply.leaves.push_back(leaf.peer);
      }
      // The first answer has not arrived, so the direct link may be broken.
      if (is_repeat && from && from != join.joiner)
        state_.relays.send_through(from, join.joiner, reply);
      state_.send(join.joiner, std::move(reply));
      break;
    }
    case Verdict::wait: ++state_.counters.joins_queued; break;
    case Verdict::defer:
      ++state_.counters.joins_deferred;
      state_.send(join.joiner, wire::JoinDeferred{join.nonce, retry_after_ms()});
      break;
  }
}

bool JoinHelper::finish(PeerRef joiner) {
  if (!current_ || current_ != joiner) return false;
  current_ = {};
  return true;
}

std::vector<wire::Routed> JoinHelper::take_waiting() {
  std::vector<wire::Routed> taken;
  taken.reserve(waiting_.size());
  for (Waiting& waiting : waiting_) taken.push_back(std::move(waiting.message));
  waiting_ = {};
  return taken;
}

std::uint32_t JoinHelper::retry_after_ms() const {
  const auto span =
      std::chrono::duration_cast<std::chrono::milliseconds>(state_.config.join_retry_interval / 4);
  return static_cast<std::uint32_t>(std::max<std::int64_t>(span.count(), 1));
}

}  // namespace canopy::pastry
