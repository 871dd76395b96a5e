#include "overlay/interest/rounds.hpp"

#include <algorithm>

#include "overlay/interest/table.hpp"

namespace canopy::interest {
namespace {

constexpr std::size_t batch_bytes_max = std::size_t{128} << 10;
constexpr std::size_t waiting_bytes_max = std::size_t{8} << 20;
// The root sends no faster than the peers apply updates, or flow control would skip the slow ones.
constexpr std::size_t running_bytes_max = std::size_t{256} << 10;
constexpr std::size_t request_bytes_max = std::size_t{16} << 10;
constexpr std::size_t repeated_bytes_max = std::size_t{16} << 10;
constexpr std::size_t item_bytes = 32;  // A sign, a suspicion or a waiter counts as this size.
constexpr std::uint32_t hops_max = 64;  // Stale paths to the root may form a loop.
constexpr int hops_per_round = 4;       // Submissions are paced this much faster than rounds.
// A round that misses this many subtrees has met overload rather than a hung peer.
constexpr std::size_t overload_misses = 4;
constexpr int overload_slowness = 4;
// The following times are in heartbeats.
constexpr int avoid_time = 3;  // An ancestor that has not taken a batch is bypassed for this long.
constexpr int taken_memory = 40;      // A child's repeated submission is recognised for this long.
constexpr int outcome_wait_max = 30;  // This is the longest wait for an ancestor that is alive.
constexpr int slow_time = 8;          // One sign of overload slows this peer down for this long.

pb::Frame outcome_frame(std::uint64_t number, Rounds::Result result, bool is_answer = false) {
  pb::Frame frame;
  pb::Outcome& outcome = *frame.mutable_outcome();
  outcome.set_number(number);
  outcome.set_result(result);
  outcome.set_is_answer(is_answer);
  return frame;
}

}  // namespace

// --- Collecting ---

Rounds::Batch& Rounds::open_batch(std::size_t bytes) {
  if (waiting_.empty() || waiting_.back().bytes + bytes > batch_bytes_max) waiting_.emplace_back();
  waiting_.back().bytes += bytes;
  waiting_bytes_ += bytes;
  return waiting_.back();
}

// An owner that has timed out submits the same bytes again, so duplicates are left out.
void Rounds::add_update(Batch& batch, std::string update) {
  if (update.empty()) return;
  const bool is_new = batch.hashes.insert(hash_text(update)).second;
  if (is_new) batch.updates.push_back(std::move(update));
}

void Rounds::submit(std::string update, Done confirmed, Done answered) {
  Batch& batch = open_batch(update.size() + item_bytes);
  add_update(batch, std::move(update));
  if (confirmed) batch.confirmed.push_back({std::move(confirmed)});
  if (answered) batch.answered.push_back({std::move(answered)});
}

void Rounds::add_sign(std::uint64_t owner, std::uint64_t version) {
  open_batch(item_bytes).signs[owner] = version;
}

void Rounds::add_suspicion(std::uint64_t owner, std::uint64_t version, MonoTime published_at) {
  MonoTime& latest =
      open_batch(item_bytes).suspicions.try_emplace({owner, version}, published_at).first->second;
  latest = std::max(latest, published_at);
  host_.env.wake_after({});
}

void Rounds::on_submission(PeerRef from, const pb::Submission& submission) {
  const std::pair key(from, submission.number());
  const bool is_tracked = submission.number() != 0;
  if (departed_ || waiting_bytes_ > waiting_bytes_max) {
    const Result result = departed_ ? pb::Outcome::REFUSED : pb::Outcome::FAILED;
    if (is_tracked) host_.send(from, outcome_frame(key.second, result));
    return;
  }
  if (is_tracked) {
    const MonoTime now = host_.env.now();
    for (; !taken_until_.empty() && taken_until_.front().first < now; taken_until_.pop_front())
      taken_.erase(taken_until_.front().second);
    host_.send(from, outcome_frame(key.second, pb::Outcome::TAKEN));
    const bool is_new = taken_.insert(key).second;
    if (!is_new) return;
    taken_until_.emplace_back(now + taken_memory * host_.heartbeat(), key);
  }
  for (const pb::Sign& sign : submission.signs()) add_sign(sign.owner(), sign.version());
  for (const pb::Suspicion& one : submission.suspicions())
    add_suspicion(one.owner(), one.version(),
                  host_.env.now() - std::chrono::milliseconds(one.age_ms()));
  std::size_t bytes = item_bytes;
  for (const std::string& update : submission.updates()) bytes += update.size();
  Batch& batch = open_batch(bytes);
  for (const std::string& update : submission.updates()) add_update(batch, update);
  if (submission.wants_confirmation()) batch.confirmed.push_back({{}, from, key.second});
  if (submission.wants_answers()) batch.answered.push_back({{}, from, key.second});
  batch.hops = std::max(batch.hops, submission.hops() + 1);
  flush();
}

// --- Sending ---

// Returns the nearest ancestor that is not being avoided, or an empty ref if this peer is to
// publish the batch itself.
PeerRef Rounds::choose_ancestor(const Batch& batch) const {
  if (departed_ || host_.is_small_ring() || batch.hops > hops_max) return {};
  const wire::Peers& path = host_.scribe.root_path(table_group_id());
  const auto usable = std::find_if(path.rbegin(), path.rend(), [this](PeerRef peer) {
    const auto found = avoided_.find(peer);
    return found == avoided_.end() || found->second <= host_.env.now();
  });
  return usable == path.rend() ? PeerRef{} : *usable;
}

std::size_t Rounds::untaken() const {
  return static_cast<std::size_t>(std::ranges::count_if(
      submitted_, [](const auto& entry) { return entry.second.retry_at != never; }));
}

void Rounds::flush() {
  while (!waiting_.empty()) {
    const PeerRef ancestor = choose_ancestor(waiting_.front());
    const Duration interval = slowness() * host_.round_interval() / (ancestor ? hops_per_round : 1);
    // A root can start rounds much faster than it can process their acknowledgements, so the pause
    // must grow faster than the number of those that are outstanding.
    const std::size_t outstanding = ancestor ? untaken() : running_.size();
    const MonoTime next = pace_.next(interval, outstanding * outstanding);
    // Signs of life alone start no round, so they need not wait for the pace.
    const bool stays_here = !ancestor && waiting_.front().has_only_signs();
    if (next > host_.env.now() && !departed_ && !stays_here) {
      host_.env.wake_at(next);
      return;
    }
    // The end of a running round calls flush() again.
    if (!departed_ && !ancestor && !host_.is_small_ring() && running_bytes_ >= running_bytes_max)
      return;
    Batch batch = std::move(waiting_.front());
    waiting_.pop_front();
    waiting_bytes_ -= batch.bytes;
    if (!ancestor) {
      publish(std::move(batch));
    } else {
      pace_.note_sent(host_.env.now(), interval);
      const int heartbeats = batch.answered.empty() ? 2 : 3;
      const MonoTime deadline = host_.env.now() + heartbeats * host_.heartbeat() +
                                3 * host_.pastry.round_trips().for_answer();
      ++last_number_;
      submitted_[last_number_] = {std::move(batch), ancestor, ancestor, deadline,
                                  host_.env.now() + outcome_wait_max * host_.heartbeat()};
      send_up(last_number_);
    }
  }
}

template <class Message>
void Rounds::write(const Batch& batch, Message& to) const {
  for (const std::string& update : batch.updates) to.add_updates(update);
  for (const auto& [change, published_at] : batch.suspicions) {
    pb::Suspicion& suspicion = *to.add_suspicions();
    suspicion.set_owner(change.first);
    suspicion.set_version(change.second);
    suspicion.set_age_ms(age_ms(published_at, host_.env.now()));
  }
}

void Rounds::send_up(std::uint64_t number) {
  Submitted& sent = submitted_.at(number);
  send_signs(sent.batch, sent.to);
  if (sent.batch.has_only_signs()) {
    submitted_.erase(number);
    return;
  }
  pb::Frame frame;
  pb::Submission& submission = *frame.mutable_submission();
  write(sent.batch, submission);
  submission.set_number(number);
  submission.set_wants_confirmation(!sent.batch.confirmed.empty());
  submission.set_wants_answers(!sent.batch.answered.empty());
  submission.set_hops(sent.batch.hops);
  host_.send(sent.to, frame);
  const Duration timeout =
      slowness() * host_.heartbeat() / 4 + host_.pastry.round_trips().for_answer(sent.to);
  const int backoff = 1 << std::min(sent.sends, 3U);
  ++sent.sends;
  sent.retry_at = host_.env.wake_after(host_.env.random().jittered(timeout * backoff, 0.1));
}

void Rounds::send_signs(Batch& batch, PeerRef to) {
  if (batch.signs.empty()) return;
  pb::Frame frame;
  pb::Submission& submission = *frame.mutable_submission();
  submission.set_hops(batch.hops);
  for (const auto& [owner, version] : std::exchange(batch.signs, {})) {
    pb::Sign& sign = *submission.add_signs();
    sign.set_owner(owner);
    sign.set_version(version);
  }
  if (!to) {
    std::ranges::for_each(submission.signs(), on_sign_);
  } else if (batch.hops <= hops_max) {
    host_.send(to, frame);
  }
}

// A peer acknowledges a request only when its own changes are confirmed. Changes therefore need a
// round of their own, or two requests could wait for each other.
void Rounds::publish(Batch batch) {
  const wire::Peers& path = host_.scribe.root_path(table_group_id());
  send_signs(batch, path.empty() ? PeerRef{} : path.front());
  if (batch.has_only_signs()) return;
  // Requests do not count towards running_bytes_max, because they wait for other rounds. The
  // updates of a large request therefore get an ordinary round, which does count.
  if (batch.confirmed.empty() && batch.bytes > request_bytes_max && !host_.is_small_ring())
    batch.confirmed.emplace_back();
  // Only an ordinary round with waiters has a result that later rounds can rely on. A request may
  // take long, and a round without waiters is not tracked.
  const auto shared_result =
      batch.confirmed.empty() ? nullptr : std::make_shared<Result>(pb::Outcome::TAKEN);
  SentUpdates::SharedResults earlier;
  if (!host_.is_small_ring() && host_.scribe.is_root(table_group_id()))
    earlier = sent_.remove_repeats(batch.updates, shared_result, host_.env.now());
  pb::Round round;
  write(batch, round);
  if (!batch.confirmed.empty() || batch.answered.empty()) {
    start_round(round, std::move(batch.confirmed), shared_result, earlier);
    round.Clear();
  }
  if (batch.answered.empty()) return;
  round.set_is_request(true);
  start_round(round, std::move(batch.answered), {}, std::move(earlier));
}

void Rounds::start_round(const pb::Round& round, Waiters waiters,
                         SentUpdates::SharedResult shared_result,
                         SentUpdates::SharedResults earlier) {
  ++started_;
  pace_.note_sent(host_.env.now(), host_.round_interval());
  const bool is_request = round.is_request();
  const wire::AckMode ack = waiters.empty() ? wire::AckMode::root : wire::AckMode::members;
  Buffer body = Buffer::copy_of(round.SerializeAsString());
  const std::size_t bytes = is_request ? 0 : body.size();
  running_bytes_ += bytes;
  const MonoTime started_at = host_.env.now();
  const std::uint64_t number = ++last_number_;
  running_[number] = std::move(waiters);
  const Duration within = (is_request ? 2 : 1) * std::min(slowness(), overload_slowness) *
                          (host_.heartbeat() + host_.pastry.round_trips().for_answer());
  // Overload may show only after the start. A second try with more time then costs less than the
  // reminders of all owners would.
  std::optional<pb::Round> repeat;
  if (slowness() == 1 && !host_.is_small_ring() && ack == wire::AckMode::members &&
      body.size() <= repeated_bytes_max)
    repeat = round;
  const auto finished = [=, this, repeat = std::move(repeat),
                         shared_result = std::move(shared_result),
                         earlier = std::move(earlier)](const scribe::PublishOutcome& outcome) {
    running_bytes_ -= bytes;
    const Waiters all = std::move(running_.extract(number).mapped());
    const bool timed_out = !outcome.reach.complete && host_.env.now() > started_at + within / 2;
    if (repeat && timed_out && host_.pastry.is_overloaded() && !departed_) {
      start_round(*repeat, all, shared_result, earlier);
      return;
    }
    if (!is_request && host_.env.now() > started_at + host_.heartbeat() && outcome.reach.complete)
      note_slow();
    Result result = outcome.reach.complete ? pb::Outcome::COMPLETE : pb::Outcome::INCOMPLETE;
    if (outcome.error) result = pb::Outcome::FAILED;
    if (result != pb::Outcome::COMPLETE && !all.empty()) ++incomplete_;
    if (outcome.reach.unreachable.size() + outcome.reach.more >= overload_misses) note_slow();
    if (shared_result) *shared_result = result;
    tell(all, is_request, SentUpdates::combine(result, earlier));
    flush();
  };
  host_.scribe.publish(table_group(), ack, std::move(body), finished, {.within = within});
}

void Rounds::publish_digest(pb::Digest digest) {
  pb::Round round;
  *round.mutable_digest() = std::move(digest);
  start_round(round, {});
}

// --- Outcomes ---

void Rounds::tell(const Waiters& waiters, bool is_answer, Result result) {
  for (const Waiter& waiter : waiters) {
    if (waiter.child) host_.send(waiter.child, outcome_frame(waiter.number, result, is_answer));
  }
  for (const Waiter& waiter : waiters)
    if (waiter.done) waiter.done(result);
}

// The caller may be an owner that is submitting, so the owners are told in the next tick.
void Rounds::fail(Batch& batch) {
  if (batch.confirmed.empty() && batch.answered.empty()) return;
  failed_.push_back({.confirmed = std::exchange(batch.confirmed, {}),
                     .answered = std::exchange(batch.answered, {})});
  host_.env.wake_after({});
}

void Rounds::on_outcome(PeerRef from, const pb::Outcome& outcome) {
  const Result result = outcome.result();
  // An ancestor that answers after it was bypassed is only slow, and others probably are too.
  if (result == pb::Outcome::TAKEN) {
    const bool was_avoided = avoided_.erase(from) != 0;
    if (was_avoided) note_slow();
  }
  if (result == pb::Outcome::REFUSED) {
    unreachable(from);
    return;
  }
  const auto found = submitted_.find(outcome.number());
  if (found == submitted_.end()) return;
  Submitted& sent = found->second;
  // An ancestor that was bypassed may still succeed, but its failure does not count.
  if (result == pb::Outcome::FAILED && from != sent.to) return;
  if (result == pb::Outcome::FAILED) fail(sent.batch);
  if (result == pb::Outcome::TAKEN) sent.to = from;
  if (sent.extend_until != MonoTime{}) {
    const MonoTime sent_at = sent.extend_until - outcome_wait_max * host_.heartbeat();
    const Duration took = host_.env.now() - sent_at;
    if (result == pb::Outcome::TAKEN && from == sent.first_to)
      host_.pastry.note_answer_time(from, took);
    // A late outcome shows overload only if it is complete, because a round that has waited for a
    // hung peer is incomplete.
    if (result == pb::Outcome::COMPLETE && took > 2 * host_.heartbeat()) note_slow();
  }
  Waiters finished;
  if (result == pb::Outcome::COMPLETE || result == pb::Outcome::INCOMPLETE)
    finished.swap(outcome.is_answer() ? sent.batch.answered : sent.batch.confirmed);
  sent.retry_at = never;
  host_.env.wake_at(sent.deadline);
  if (sent.batch.confirmed.empty() && sent.batch.answered.empty()) submitted_.erase(found);
  tell(finished, outcome.is_answer(), result);
  flush();
}

// --- Failures and time ---

void Rounds::note_slow() {
  if (!host_.is_small_ring()) slow_until_ = host_.env.now() + slow_time * host_.heartbeat();
}

int Rounds::slowness() const {
  if (host_.env.now() >= slow_until_ && !host_.pastry.is_overloaded()) return 1;
  const auto half_heartbeats = 2 * host_.pastry.queueing_delay() / host_.heartbeat();
  return overload_slowness * (1 + static_cast<int>(half_heartbeats));
}

void Rounds::avoid(PeerRef peer) {
  std::erase_if(avoided_, [this](const auto& one) { return one.second <= host_.env.now(); });
  avoided_[peer] = host_.env.now() + avoid_time * host_.heartbeat();
}

void Rounds::unreachable(PeerRef peer) {
  for (auto& [number, sent] : submitted_) {
    if (sent.to != peer) continue;
    avoid(peer);
    sent.extend_until = {};  // The outcome may have been lost with the link.
    sent.retry_at = host_.env.wake_after({});
  }
}

void Rounds::retry(std::uint64_t number) {
  Submitted& sent = submitted_.at(number);
  // The overload may have become clear only after the batch was sent, so the wait is extended once.
  if (slowness() > 1 && !departed_ && !avoided_.contains(sent.to) && !sent.is_prolonged) {
    sent.is_prolonged = true;
    sent.retry_at = host_.env.wake_after(host_.heartbeat());
    return;
  }
  // A slow root is not bypassed, because publishing here would only add rounds to its load. If it
  // has failed, the path changes anyway.
  const wire::Peers& path = host_.scribe.root_path(table_group_id());
  if (path.empty() || sent.to != path.front()) avoid(sent.to);
  sent.to = choose_ancestor(sent.batch);
  if (sent.to) {
    send_up(number);
    return;
  }
  Batch batch = std::move(submitted_.extract(number).mapped().batch);
  waiting_bytes_ += batch.bytes;
  waiting_.push_front(std::move(batch));
}

void Rounds::depart() {
  departed_ = true;
  while (!submitted_.empty()) retry(submitted_.rbegin()->first);
  flush();
  // This peer may be gone before its running rounds end, so its children must submit elsewhere.
  for (const auto& [number, waiters] : running_) {
    for (const Waiter& waiter : waiters)
      if (waiter.child)
        host_.send(waiter.child, outcome_frame(waiter.number, pb::Outcome::REFUSED));
  }
}

void Rounds::tick() {
  const MonoTime now = host_.env.now();
  for (auto next = submitted_.begin(); next != submitted_.end();) {
    const auto entry = next++;
    // The tree replaces an ancestor that has failed, so one that is still on the path is only slow.
    if (Submitted& sent = entry->second;
        sent.deadline <= now && now < sent.extend_until &&
        std::ranges::count(host_.scribe.root_path(table_group_id()), sent.to) != 0)
      sent.deadline = now + host_.heartbeat() / 4;
    if (entry->second.deadline <= now) {
      fail(entry->second.batch);
      submitted_.erase(entry);
    } else if (entry->second.retry_at <= now) {
      retry(entry->first);
    }
  }
  for (const Batch& batch : std::exchange(failed_, {})) {
    tell(batch.confirmed, false, pb::Outcome::FAILED);
    tell(batch.answered, true, pb::Outcome::FAILED);
  }
  flush();
  for (const auto& [number, sent] : submitted_)
    host_.env.wake_at(std::min(sent.retry_at, sent.deadline));
}

}  // namespace canopy::interest
