#include "overlay/delivery/handbacks.hpp"

#include <algorithm>

#include "base/mix.hpp"
#include "overlay/scribe/common/access.hpp"
#include "overlay/wire/named_batch.hpp"

namespace canopy::delivery {
namespace {

// One backlog has at most this many batches on their way, which leaves most of the peer's limits
// for publishing to its clients.
constexpr std::size_t handback_batches_max = 16;
constexpr Duration handback_anycast_wait = std::chrono::minutes(5);
constexpr int handback_retry_heartbeats = 25;
constexpr std::size_t large_handback_bytes = std::size_t{256} << 10;
constexpr Duration recent_loss_time = std::chrono::minutes(1);

bool is_valid_transfer(const interest::pb::Transfer& transfer, const Buffer& body) {
  if (transfer.count() > wire::batch_count_max || !wire::is_batch(body.view(), transfer.count()))
    return false;
  for (wire::BatchReader reader(body.view(), transfer.count()); !reader.done();) {
    if (!wire::NamedEntry::is_valid(reader.next()) && !transfer.queue().empty()) return false;
  }
  return true;
}

}  // namespace

void Handbacks::add(Destination to, std::vector<wire::Batch> batches, std::uint64_t keepable,
                    Report report) {
  ++last_backlog_;
  Backlog& backlog = backlogs_[last_backlog_];
  backlog = {std::move(to), std::move(report), host_.env.now() + host_.heartbeat(), keepable};
  for (wire::Batch& batch : batches) append(backlog, std::move(batch));
  if (phase_ == Phase::closed) close();
  wake_at(host_.env.now());
}

bool Handbacks::has_room() const noexcept { return bytes_ < 4 * host_.config.pending_bytes_max; }

void Handbacks::append(Backlog& backlog, wire::Batch batch) {
  const std::uint64_t first = backlog.total;
  backlog.total += batch.count;
  backlog.open += batch.count;
  if (!has_room()) {
    give_up(backlog, batch.count, errc::limit);
    return;
  }
  backlog.bytes += batch.body.size();
  backlog.largest = std::max(backlog.largest, batch.body.size());
  bytes_ += batch.body.size();
  backlog.unsent.emplace(first, std::move(batch));
}

// --- Sending ---

void Handbacks::advance(std::uint64_t number, Backlog& backlog) {
  const bool transfers = phase_ == Phase::transferring;
  if (transfers && !successor_) return;
  while (!backlog.unsent.empty() && backlog.sending < handback_batches_max) {
    if (!transfers && host_.env.now() < backlog.retry_at) {
      wake_at(backlog.retry_at);
      return;
    }
    const auto next = backlog.unsent.extract(backlog.unsent.begin());
    ++backlog.sending;
    if (transfers)
      transfer(number, backlog, next.key(), next.mapped());
    else
      send(number, backlog, next.key(), next.mapped());
  }
}

void Handbacks::send(std::uint64_t number, Backlog& backlog, std::uint64_t first,
                     const wire::Batch& batch) {
  const auto unanswered = std::make_shared<std::uint32_t>(batch.count);
  const auto completed = [this, number, first, batch, unanswered](const auto& outcome) {
    const auto found = backlogs_.find(number);
    if (found == backlogs_.end() || found->second.open == 0 || outcome.count == 0) return;
    Backlog& same = found->second;
    *unanswered -= outcome.count;
    if (*unanswered == 0) --same.sending;
    const auto error = static_cast<errc>(outcome.error.value());
    if (error == errc{}) {
      same.open -= outcome.count;
      same.failing_since = never;
      handed_back_ += outcome.count;
      note_progress(batch.body.size() * outcome.count / batch.count);
    } else if (should_retry(same, error)) {
      same.unsent[first + outcome.offset] = {
          wire::slice_batch(batch.body, batch.count, outcome.offset, outcome.count), outcome.count};
      same.retry_at = host_.env.now() + host_.heartbeat() / 10;
    } else if (error == errc::no_member) {
      // The whole backlog is given up. Searching for a member for each message in turn would
      // outlast the worker's wait for the outcome.
      same.unsent.clear();
      same.transferred.clear();
      give_up(same, same.open, error);
    } else {
      give_up(same, outcome.count, error);
    }
    wake_at(host_.env.now());
  };
  const Destination& to = backlog.to;
  if (to.queue.empty()) {
    host_.scribe.anycast(to.name, batch.body, completed,
                         {handback_anycast_wait, scribe::Patience::while_busy, to.key, batch.count,
                          mix64(number) | 1U});
  } else {
    hooks_.publish(to.name.creator, batch.body, completed,
                   {.count = batch.count, .only_queue = to.queue, .handed_back = true});
  }
}

bool Handbacks::should_retry(Backlog& backlog, errc error) {
  if (error == errc::queue_full || error == errc::shutting_down) return true;
  Duration wait_max = handback_retry_heartbeats * host_.heartbeat();
  // The last worker must learn of its loss before it exits, so its work is not retried for long.
  // The table is certain that a queue group has no members, whereas an anycast may only have missed
  // them while their tree is being repaired.
  if (backlog.report && error == errc::no_member) wait_max = host_.heartbeat() / 4;
  if ((backlog.report && error == errc::no_such_group) || error == errc::denied) return false;
  backlog.failing_since = std::min(backlog.failing_since, host_.env.now());
  return host_.env.now() < backlog.failing_since + wait_max;
}

void Handbacks::give_up(Backlog& backlog, std::uint64_t count, errc reason) {
  backlog.open -= count;
  backlog.failed += count;
  backlog.reason = reason;
}

// Counts the discarded messages, and calls the backlog's report if that is due.
void Handbacks::account(Backlog& backlog) {
  if (backlog.report && backlog.open != 0 && host_.env.now() < backlog.report_at) {
    wake_at(backlog.report_at);
    return;
  }
  const Report report = std::exchange(backlog.report, nullptr);
  Outcome outcome{backlog.total - backlog.failed, backlog.failed};
  backlog.failed = 0;
  outcome.kept = report && outcome.passed_on == 0 && backlog.keepable != 0;
  if (outcome.kept) outcome.discarded -= backlog.keepable;
  if (outcome.discarded != 0) note_discarded(backlog.to, outcome.discarded, backlog.reason);
  if (report) report(outcome);
}

void Handbacks::note_discarded(const Destination& to, std::uint64_t count, errc reason) {
  discarded_ += count;
  if (hooks_.discarded) hooks_.discarded(to, count, reason);
  if (recent_loss_until_ < host_.env.now()) recent_loss_.Clear();
  recent_loss_until_ = host_.env.now() + recent_loss_time;
  recent_loss_.set_discarded(recent_loss_.discarded() + count);
  recent_loss_.set_creator(to.name.creator);
  recent_loss_.set_name(to.name.name);
  recent_loss_.set_queue(to.queue);
}

// --- Departing ---

void Handbacks::depart(Duration time_max, std::function<void()> done) {
  departed_ = std::move(done);
  if (backlogs_.empty() && !hooks_.has_waiting_jobs()) {
    finish_departure();
    return;
  }
  phase_ = Phase::departing;
  deadlines_.start(host_.env.now(), time_max, host_.heartbeat());
  // A large message shows no progress until all of it has arrived.
  std::size_t largest = 0;
  for (const auto& [number, backlog] : backlogs_) largest = std::max(largest, backlog.largest);
  if (largest > large_handback_bytes) note_progress(largest);
  wake_at(host_.env.now());
}

void Handbacks::note_progress(std::size_t bytes) {
  if (departed_) deadlines_.note_progress(host_.env.now(), bytes);
}

// This peer's counters end with it, so a neighbour adds the recent losses, which monitoring may not
// have read yet, to its own.
void Handbacks::finish_departure() {
  const auto done = std::exchange(departed_, nullptr);
  close();
  const auto leaves = host_.pastry.leaf_set().all();
  if (host_.env.now() < recent_loss_until_ && !leaves.empty()) {
    interest::pb::Frame frame;
    *frame.mutable_transfer() = recent_loss_;
    host_.send(successor_ ? successor_ : leaves.front().peer, frame);
  }
  done();
}

void Handbacks::close() {
  phase_ = Phase::closed;
  hooks_.stop_keeping_jobs();
  deadlines_ = {};
  departed_ = nullptr;
  bytes_ = 0;
  for (auto& [number, backlog] : std::exchange(backlogs_, {})) {
    give_up(backlog, backlog.open, errc::shutting_down);
    account(backlog);
  }
}

// Asks all neighbours with an empty Transfer. The first that agrees gets the work.
void Handbacks::seek_successor() {
  successor_ = {};
  interest::pb::Frame frame;
  frame.mutable_transfer();
  std::set<PeerRef> neighbours;
  for (const pastry::Leaf& leaf : host_.pastry.leaf_set().all()) neighbours.insert(leaf.peer);
  candidates_ += neighbours.size();
  for (const PeerRef peer : neighbours) host_.send(peer, frame);
}

void Handbacks::transfer(std::uint64_t number, Backlog& backlog, std::uint64_t first,
                         const wire::Batch& batch) {
  interest::pb::Frame frame;
  interest::pb::Transfer& header = *frame.mutable_transfer();
  header.set_backlog(number);
  header.set_first(first);
  header.set_count(batch.count);
  header.set_creator(backlog.to.name.creator);
  header.set_name(backlog.to.name.name);
  header.set_queue(backlog.to.queue);
  backlog.transferred[first] = batch;
  host_.send(successor_, frame, batch.body);
}

void Handbacks::on_answer(PeerRef from, const interest::pb::Transfer& answer) {
  if (phase_ != Phase::transferring) return;
  wake_at(host_.env.now());
  if (answer.backlog() == 0 && candidates_ != 0) {
    --candidates_;
    if (answer.accepted() && !successor_) successor_ = from;
  }
  const auto found = backlogs_.find(answer.backlog());
  if (found == backlogs_.end()) return;
  Backlog& backlog = found->second;
  auto batch = backlog.transferred.extract(answer.first());
  if (!batch) return;
  --backlog.sending;
  if (answer.accepted()) {
    backlog.open -= batch.mapped().count;
    note_progress(batch.mapped().body.size());
    return;
  }
  backlog.unsent.insert(std::move(batch));
  if (from == successor_) seek_successor();
}

// --- Taking over from a neighbour ---

void Handbacks::on_transfer(PeerRef from, const interest::pb::Transfer& transfer,
                            const Buffer& body) {
  if (transfer.discarded() != 0) {
    note_discarded({{transfer.name(), transfer.creator()}, transfer.queue()}, transfer.discarded(),
                   errc::shutting_down);
    return;
  }
  const auto answer = [this, from, transfer](bool accepted) {
    interest::pb::Frame frame;
    *frame.mutable_transfer_answer() = transfer;
    frame.mutable_transfer_answer()->set_accepted(accepted);
    host_.send(from, frame);
  };
  if (transfer.count() != 0 && !is_valid_transfer(transfer, body)) return;
  if (transfer.count() == 0 || !transfer.queue().empty()) {
    answer(accept(transfer, body));
    return;
  }
  // Anycasts would leave with this peer's right to publish, so the sender must have that right too.
  host_.scribe.look(
      {transfer.name(), transfer.creator()},
      [=, this](boost::system::error_code error, const wire::GroupState& state) {
        if (error && error != errc::no_such_group) {
          answer(false);
          return;
        }
        if (!state.access || scribe::grants(state.access->publish, host_.env.peers().id(from))) {
          answer(accept(transfer, body));
          return;
        }
        Backlog denied{.to = {state.name, {}}, .total = transfer.count(), .open = transfer.count()};
        give_up(denied, denied.open, errc::denied);
        account(denied);
        answer(true);
      });
}

bool Handbacks::accept(const interest::pb::Transfer& transfer, const Buffer& body) {
  if (phase_ != Phase::serving || !has_room()) return false;
  if (transfer.count() == 0) return true;
  const Destination to{{transfer.name(), transfer.creator()}, transfer.queue()};
  // All transferred batches for one destination share a backlog, which keeps them in order.
  auto same = std::ranges::find_if(backlogs_, [&to](const auto& entry) {
    const Backlog& backlog = entry.second;
    return backlog.report_at == never && backlog.to.name == to.name && backlog.to.queue == to.queue;
  });
  if (same == backlogs_.end()) same = backlogs_.emplace(++last_backlog_, Backlog{to}).first;
  append(same->second, {body, transfer.count()});
  wake_at(host_.env.now());
  return true;
}

// --- Time ---

void Handbacks::wake_at(MonoTime time) {
  due_ = std::min(due_, time);
  host_.env.wake_at(due_);
}

void Handbacks::tick() {
  const MonoTime now = host_.env.now();
  if (now < due_) {
    host_.env.wake_at(due_);
    return;
  }
  due_ = never;
  if (now >= deadlines_.transfer_at()) {
    deadlines_.begin_transfer();
    phase_ = Phase::transferring;
    hooks_.stop_keeping_jobs();
    hooks_.abandon_publishes();
    host_.scribe.abandon_anycasts();
    seek_successor();
  }
  for (auto next = backlogs_.begin(); next != backlogs_.end();) {
    const auto entry = next++;
    advance(entry->first, entry->second);
    account(entry->second);
    if (entry->second.open != 0) continue;
    bytes_ -= entry->second.bytes;
    backlogs_.erase(entry);
  }
  if (!departed_) return;
  const bool is_alone = phase_ == Phase::transferring && !successor_ && candidates_ == 0;
  if (backlogs_.empty() && phase_ == Phase::departing && hooks_.has_waiting_jobs()) {
    wake_at(std::min(deadlines_.transfer_at(), now + host_.heartbeat() / 20));
  } else if (!backlogs_.empty() && now < deadlines_.close_at() && !is_alone) {
    wake_at(std::min(deadlines_.transfer_at(), deadlines_.close_at()));
  } else {
    finish_departure();
  }
}

}  // namespace canopy::delivery
