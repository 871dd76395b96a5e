#include "gateway/durable/logs.hpp"

#include <algorithm>

#include "gateway/durable/reading.hpp"
#include "gateway/durable/renaming.hpp"
#include "overlay/durable/calls.hpp"

namespace canopy::durable {

namespace {

constexpr std::size_t transaction_bytes_max = std::size_t{3} << 20;  // unless it has one call
constexpr std::size_t transaction_calls_max = 1024;
constexpr std::size_t waiting_batches_max = 32;
// Then the index of a log's publish ids is dropped, and read again when it is needed.
constexpr std::uint64_t idle_ids_ms_max = 60'000;
constexpr std::uint64_t idle_names_ms_max = 3'600'000;
// For each transaction, so that indexing a long log delays its other calls only briefly.
constexpr std::size_t indexed_pages_max = 128;
// These pages exceed transaction_bytes_max, so that filling a table outpaces the appends.
constexpr std::size_t applied_pages_max = 8;
// A copy that does not fit would otherwise keep filling the disk.
constexpr std::uint64_t renaming_pause_ms = 600'000;

bool sets_aside(const std::vector<durable::Call>& calls) {
  return !calls.empty() && calls.front().kind() == durable::Call::SET_ASIDE;
}

bool asks_for_name(const durable::Call& call) {
  return call.condition().has_last_position_of_name();
}

bool has_ids(const durable::Call& call) {
  return std::ranges::any_of(call.chunks(), [](const auto& chunk) { return !chunk.ids().empty(); });
}

queue::Outcome to_outcome(const durable::Answer& answer) {
  if (error_of(answer) == errc::no_such_group)
    return queue::Error{queue::ErrorCode::queue_does_not_exist, "The group does not exist."};
  return queue::ExtensionResult{{durable::to_buffer(answer)}};
}

}  // namespace

Answer to_answer(const queue::Outcome& outcome) {
  if (!outcome && outcome.error().code == queue::ErrorCode::queue_does_not_exist)
    return failure(errc::no_such_group);
  if (!outcome && outcome.error().code == queue::ErrorCode::over_limit) return failure(errc::limit);
  const auto* result = outcome ? get_if<queue::ExtensionResult>(&*outcome) : nullptr;
  Answer answer;
  if (!result || result->bodies.size() != 1 || !parse(result->bodies[0].view(), answer))
    return failure(errc::unavailable);
  return answer;
}

void Logs::call(const queue::ExtensionCall& request, const OnOutcome& done) {
  durable::Call call;
  if (!durable::parse(request.body.view(), call))
    return done(to_outcome(durable::failure(errc::protocol)));
  if (call.reader() != 0 && !leases_.admit(request.queue.name, call, partition_.now()))
    return done(to_outcome(durable::failure(errc::conflict, ErrorCause::consumer_in_use)));
  if (call.kind() == Call::RENEW_LEASE || call.kind() == Call::RELEASE_LEASE)
    return done(to_outcome({}));
  if (only_reads(call)) {
    queue::ReadRecords read = records_to_read(call);
    read.queue = request.queue;
    const auto answer = [self = shared_from_this(), name = request.queue, now = partition_.now(),
                         call, done](queue::Outcome&& outcome) {
      if (!outcome) return done(outcome.error());
      durable::Answer found = answer_read(call, std::move(get<queue::Records>(*outcome)));
      found.set_time(now);
      if (call.kind() == Call::READ_VALUES) return done(to_outcome(found));
      self->add_times(name, std::make_shared<ChunkTimes>(std::move(found), call.time()), done);
    };
    return partition_.call(std::move(read), answer);
  }
  if ((call.kind() == durable::Call::CREATE || call.keep_last()) && partition_.is_full())
    return done(
        to_outcome(durable::failure(errc::no_storage, ErrorCause::disk_full, partition_.owner)));
  Lane& lane = lanes_[request.queue];
  lane.name = request.queue;
  if (lane.batches.size() > waiting_batches_max)
    return done(queue::unavailable_because("the group is overloaded"));
  if (lane.batches.size() < 2 || call.kind() == durable::Call::SET_ASIDE ||
      sets_aside(lane.batches.back().calls) ||
      lane.batches.back().calls.size() == transaction_calls_max ||
      lane.batches.back().bytes + request.body.size() > transaction_bytes_max)
    lane.batches.emplace_back();
  Batch& batch = lane.batches.back();
  batch.calls.push_back(std::move(call));
  batch.callers.push_back(done);
  batch.bytes += request.body.size();
  if (lane.batches.size() == 1) begin(lane);
}

void Logs::add_times(const queue::QueueName& name, const std::shared_ptr<ChunkTimes>& times,
                     const OnOutcome& done) {
  if (times->done()) return done(to_outcome(times->answer()));
  queue::ReadRecords read = times->next_read();
  read.queue = name;
  partition_.call(std::move(read),
                  [self = shared_from_this(), name, times, done](queue::Outcome&& outcome) {
                    if (!outcome) return done(outcome.error());
                    times->take(get<queue::Records>(*outcome).records);
                    self->add_times(name, times, done);
                  });
}

void Logs::run(Lane& lane, queue::Action action, Step then) {
  partition_.call(std::move(action), continuation(lane, then));
}

OnOutcome Logs::continuation(Lane& lane, Step then) {
  return [self = shared_from_this(), &lane, then](queue::Outcome&& outcome) {
    if (outcome) return (*self.*then)(lane, *outcome);
    if (outcome.error().code == queue::ErrorCode::queue_does_not_exist) lane.in_doubt = false;
    for (const OnOutcome& done : lane.batches.front().callers) done(outcome.error());
    self->next(lane);
  };
}

void Logs::begin(Lane& lane) {
  // A write that failed may still be applied. An empty one behind it settles that.
  if (lane.in_doubt) return run(lane, queue::WriteRecords{lane.name, 0, {}}, &Logs::load);
  for (const durable::Call& call : lane.batches.front().calls)
    if (call.kind() == durable::Call::CREATE)
      return run(lane, queue::CreateQueue{lane.name, {}, {}}, &Logs::load);
  queue::Result nothing;
  load(lane, nothing);
}

void Logs::load(Lane& lane, queue::Result& /*result*/) {
  lane.in_doubt = false;
  if (sets_aside(lane.batches.front().calls)) return set_aside(lane);
  queue::ReadRecords read = Transaction::records_for(lane.batches.front().calls);
  read.queue = lane.name;
  run(lane, std::move(read), &Logs::on_loaded);
}

void Logs::set_aside(Lane& lane) {
  Batch& batch = lane.batches.front();
  if (partition_.now() < no_renaming_until_) {
    batch.answers.push_back(
        durable::failure(errc::no_storage, ErrorCause::disk_full, partition_.owner));
    return answer(lane);
  }
  rename_log(partition_, lane.name, batch.calls.front(),
             [self = shared_from_this(), &lane](queue::Outcome&& outcome) {
               if (!outcome && outcome.error().code == queue::ErrorCode::over_limit)
                 self->no_renaming_until_ = self->partition_.now() + renaming_pause_ms;
               lane.batches.front().callers.front()(outcome ? to_outcome({}) : std::move(outcome));
               self->next(lane);
             });
}

void Logs::on_loaded(Lane& lane, queue::Result& result) {
  auto& loaded = get<queue::Records>(result);
  lane.number = loaded.number;
  // The time is read before the steps, so that they include every step that precedes it.
  const std::uint64_t now = partition_.now();
  // A log that has been moved away and back has a new number, and so starts a new epoch too.
  Transaction& transaction = lane.batches.front().transaction.emplace(
      std::move(loaded.records), now, partition_.opening + lane.number, partition_.clock_steps());
  for (const durable::Call& call : lane.batches.front().calls) transaction.prepare(call);
  fill_table(lane);
}

void Logs::fill_table(Lane& lane) {
  Batch& batch = lane.batches.front();
  if (!batch.transaction->can_fill_table() || !partition_.has_room()) return trim(lane);
  if (batch.pages_applied == applied_pages_max) {
    if (lane.batches.size() == 1) lane.batches.emplace_back();  // It goes on without calls.
    return trim(lane);
  }
  ++batch.pages_applied;
  queue::ReadRecords read = batch.transaction->unapplied_chunks();
  read.queue = lane.name;
  read.number = lane.number;
  run(lane, std::move(read), &Logs::on_unapplied);
}

void Logs::on_unapplied(Lane& lane, queue::Result& result) {
  lane.batches.front().transaction->fill_table(get<queue::Records>(result).records);
  fill_table(lane);
}

void Logs::trim(Lane& lane) {
  const Transaction& transaction = *lane.batches.front().transaction;
  if (!transaction.exceeds_retention()) return prepare_ids(lane);
  queue::ReadRecords read = transaction.oldest_extents();
  read.queue = lane.name;
  read.number = lane.number;
  run(lane, std::move(read), &Logs::on_extents);
}

void Logs::on_extents(Lane& lane, queue::Result& result) {
  const auto& extents = get<queue::Records>(result);
  Transaction& transaction = *lane.batches.front().transaction;
  transaction.trim(extents.records);
  // A batch without calls continues the trimming.
  if (!extents.next.empty() && transaction.exceeds_retention() && lane.batches.size() == 1)
    lane.batches.emplace_back();
  auto read = transaction.chunk_to_split();
  if (!read) return prepare_ids(lane);
  read->queue = lane.name;
  read->number = lane.number;
  run(lane, std::move(*read), &Logs::on_chunk_to_split);
}

void Logs::on_chunk_to_split(Lane& lane, queue::Result& result) {
  lane.batches.front().transaction->split(get<queue::Records>(result).records);
  prepare_ids(lane);
}

void Logs::prepare_ids(Lane& lane) {
  const std::uint64_t now = partition_.now();
  if (now >= ids_swept_at_ + idle_ids_ms_max) {
    ids_swept_at_ = now;
    const auto is_idle = [&](std::uint64_t idle_ms_max, const auto& cached) {
      return now >= cached.second.used_at + idle_ms_max &&
             (cached.first == lane.name || !lanes_.contains(cached.first));
    };
    std::erase_if(ids_, std::bind_front(is_idle, idle_ids_ms_max));
    std::erase_if(names_, std::bind_front(is_idle, idle_names_ms_max));
  }
  Batch& batch = lane.batches.front();
  if (std::ranges::none_of(batch.calls, has_ids) && !batch.transaction->have_ids_expired())
    return prepare_names(lane);
  auto& cached = ids_.try_emplace(lane.name, partition_.id_budget).first->second;
  cached.used_at = now;
  batch.transaction->use_ids(cached.index);
  const durable::Head& head = batch.transaction->head();
  cached.index.set_first_position(head.first());
  if (cached.index.agrees_with(lane.number, head)) return prepare_repeats(lane);
  cached.index.reset(lane.number, head);
  read_ids(lane, ids_key(0, 0));
}

void Logs::read_ids(Lane& lane, const std::string& first) {
  queue::ReadRecords read = read_table(first, SIZE_MAX);
  read.end = read_table(series_key, 0).end;
  read.queue = lane.name;
  read.number = lane.number;
  run(lane, std::move(read), &Logs::on_ids);
}

void Logs::on_ids(Lane& lane, queue::Result& result) {
  const auto& page = get<queue::Records>(result);
  PublishIds& index = ids_.at(lane.name).index;
  for (const queue::Record& stored : page.records) {
    durable::IdRecord record;
    if (!durable::parse(stored.value, record)) continue;
    stored.key == series_key ? index.retained().load(record)
                             : index.load(generation_of(stored.key), record);
  }
  if (!page.next.empty()) return read_ids(lane, page.next);
  index.finish_loading();
  prepare_repeats(lane);
}

void Logs::prepare_repeats(Lane& lane) {
  Batch& batch = lane.batches.front();
  for (const Call& call : batch.calls)
    for (const Chunk& chunk : call.chunks())
      batch.transaction->originals().expect_repeats(chunk, ids_.at(lane.name).index,
                                                    batch.transaction->head().first());
  read_repeated(lane);
}

void Logs::read_repeated(Lane& lane) {
  auto read = lane.batches.front().transaction->originals().next_read();
  if (!read) return prepare_names(lane);
  read->queue = lane.name;
  read->number = lane.number;
  run(lane, std::move(*read), &Logs::on_repeated);
}

void Logs::on_repeated(Lane& lane, queue::Result& result) {
  lane.batches.front().transaction->originals().take(get<queue::Records>(result).records);
  read_repeated(lane);
}

void Logs::prepare_names(Lane& lane) {
  const Batch& batch = lane.batches.front();
  if (batch.transaction->head().keep_last() || std::ranges::none_of(batch.calls, asks_for_name))
    return apply(lane);
  auto& cached = names_.try_emplace(lane.name, partition_.id_budget).first->second;
  cached.used_at = partition_.now();
  cached.index.follow(lane.number, batch.transaction->head());
  read_names(lane);
}

void Logs::read_names(Lane& lane) {
  Batch& batch = lane.batches.front();
  const LastPositions& index = names_.at(lane.name).index;
  const bool complete = index.next() > batch.transaction->head().last();
  if (complete) batch.transaction->use_names(index);
  if (complete || ++batch.pages_indexed > indexed_pages_max) return apply(lane);
  queue::ReadRecords read = read_table(chunk_key(index.next()), SIZE_MAX);
  read.queue = lane.name;
  read.number = lane.number;
  run(lane, std::move(read), &Logs::on_names);
}

void Logs::on_names(Lane& lane, queue::Result& result) {
  LastPositions& index = names_.at(lane.name).index;
  durable::Chunk chunk;
  for (const queue::Record& stored : get<queue::Records>(result).records) {
    if (!durable::parse(stored.value, chunk) || !durable::is_valid(chunk)) return apply(lane);
    index.add(chunk, lane.batches.front().transaction->head());
  }
  read_names(lane);
}

void Logs::apply(Lane& lane) {
  Batch& batch = lane.batches.front();
  batch.transaction->expire_ids();
  const bool has_room = partition_.has_room();
  const auto cause = !has_room && partition_.is_full() ? ErrorCause::disk_full : ErrorCause::none;
  for (durable::Call& call : batch.calls) {
    const bool awaits_table = batch.transaction->lacks_values() &&
                              (call.kind() == Call::SET_RETENTION || call.kind() == Call::PURGE);
    const bool refused = !has_room && (durable::is_append(call) || awaits_table);
    const bool names_owner = call.kind() == Call::GET_DEFINITION;
    batch.answers.push_back(refused ? durable::failure(errc::no_storage, cause, partition_.owner)
                                    : batch.transaction->apply(std::move(call)));
    if (names_owner && batch.answers.back().error() == 0)
      batch.answers.back().set_detail(partition_.owner);
  }
  std::vector<queue::RecordChange> changes = batch.transaction->take_changes();
  lane.in_doubt = true;
  queue::Result nothing;
  if (batch.transaction->deletes_log()) {
    names_.erase(lane.name);
    // The copy goes first. Once the log is gone, nothing would remove it, and it would revive the
    // group.
    if (!partition_.copy_definition) return delete_log(lane, nothing);
    return partition_.copy_definition(lane.name.name, {}, continuation(lane, &Logs::delete_log));
  }
  if (!changes.empty())
    return run(lane, queue::WriteRecords{lane.name, lane.number, std::move(changes)},
               &Logs::on_committed);
  on_committed(lane, nothing);
}

void Logs::delete_log(Lane& lane, queue::Result& /*result*/) {
  run(lane, queue::DeleteQueue{lane.name}, &Logs::on_committed);
}

// A copy that fails does not fail the calls, because each later read of the definition repairs it.
void Logs::on_committed(Lane& lane, queue::Result& /*result*/) {
  lane.in_doubt = false;
  const Transaction& transaction = *lane.batches.front().transaction;
  const std::string definition = transaction.definition();
  if (!partition_.copy_definition || definition.empty()) return answer(lane);
  if (transaction.changes_definition())
    return partition_.copy_definition(
        lane.name.name, definition,
        [self = shared_from_this(), &lane](queue::Outcome&&) { self->answer(lane); });
  partition_.copy_definition(lane.name.name, definition, nullptr);
  answer(lane);
}

void Logs::answer(Lane& lane) {
  const Batch& batch = lane.batches.front();
  for (std::size_t i = 0; i < batch.callers.size(); ++i)
    batch.callers[i](to_outcome(batch.answers[i]));
  next(lane);
}

void Logs::next(Lane& lane) {
  lane.batches.pop_front();
  if (!lane.batches.empty()) return begin(lane);
  if (!lane.in_doubt) lanes_.erase(lanes_.find(lane.name));
}

}  // namespace canopy::durable
