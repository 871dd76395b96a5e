#include "gateway/durable/transaction.hpp"

#include <algorithm>
#include <utility>

#include "overlay/durable/calls.hpp"
#include "overlay/durable/consumer_filter.hpp"
#include "overlay/durable/epochs.hpp"
#include "overlay/peer/common/removal_header.hpp"
#include "overlay/wire/batch.hpp"
#include "overlay/wire/state_codec.hpp"

namespace canopy::durable {

namespace {
constexpr std::size_t trimmed_chunks_max = 4096;
// Far longer than a publisher retries.
constexpr std::uint64_t receipt_lifetime_ms = 3'600'000;

bool is_consumer(const std::pair<const std::string, std::string>& record) {
  return record.first.starts_with(consumer_key(""));
}

const durable::Receipt* find_receipt(const durable::Receipt& latest, std::uint64_t sequence) {
  for (const durable::Receipt& earlier : latest.earlier())
    if (earlier.sequence() == sequence) return &earlier;
  return latest.sequence() == sequence ? &latest : nullptr;
}

// An append that does not overlap shows that the publisher has finished with all earlier ones.
void add_receipt(durable::Receipt& latest, std::uint64_t sequence, std::uint64_t position,
                 const Call& call) {
  auto& earlier = *latest.mutable_earlier();
  if (call.after() != 0) {
    durable::Receipt& previous = *earlier.Add();
    previous.set_sequence(latest.sequence());
    previous.set_position(latest.position());
    previous.mutable_repeats()->Swap(latest.mutable_repeats());
    const auto kept = static_cast<int>(
        std::clamp<std::size_t>(call.unanswered(), durable::appends_in_flight_max - 1,
                                durable::appends_remembered_max - 1));
    if (earlier.size() > kept) earlier.DeleteSubrange(0, earlier.size() - kept);
  } else {
    earlier.Clear();
  }
  latest.set_sequence(sequence);
  latest.set_position(position);
}

// The `count` messages from index `first`, without their ids.
durable::Chunk part_of(const durable::Chunk& chunk, const Buffer& batch, std::uint32_t first,
                       std::uint32_t count) {
  durable::Chunk part;
  part.set_publisher(chunk.publisher());
  part.set_incarnation(chunk.incarnation());
  part.set_sequence(chunk.sequence() + first);
  part.set_count(count);
  part.set_in_routes(chunk.in_routes());
  part.set_batch(std::string(wire::slice_batch(batch, chunk.count(), first, count).view()));
  if (std::string_view names = chunk.names(); !names.empty()) {
    wire::take_names(names, first);
    part.set_names(std::string(wire::take_names(names, count)));
  }
  return part;
}

// The name that an append's condition is about. It is empty for the group's own.
std::string name_in_condition(const Call& call) {
  std::string_view name = call.condition().name();
  if (std::string_view own = call.chunks(0).names(); name.empty() && !own.empty())
    name = wire::take_name(own);
  return std::string(name == call.name() ? std::string_view() : name);
}

void note_ids(durable::IdRecord& record, const durable::Chunk& chunk, std::uint32_t first,
              std::uint32_t count, std::uint64_t position) {
  const wire::LogLabels labels =
      wire::LogLabels{chunk.ids(), chunk.first_number()}.slice(first, count);
  durable::IdRecord::Run& run = *record.add_runs();
  run.set_position(position);
  run.set_count(count);
  run.set_ids(labels.ids);
  run.set_first_number(labels.first_number);
}
}  // namespace

bool is_meant_by(const Call& call, const std::string& definition) {
  const auto state = wire::decode_state(definition);
  return state && state->first_store == call.first_store() && state->life == call.life();
}

queue::ReadRecords Transaction::records_for(const std::vector<Call>& calls) {
  const bool needs_consumers = std::ranges::any_of(calls, [](const Call& call) {
    return call.kind() == Call::DESCRIBE || !call.consumer().empty() ||
           !call.resumed_consumer().empty();
  });
  queue::ReadRecords read;
  if (needs_consumers) read = read_table(consumer_key(""), SIZE_MAX);
  read.keys.emplace_back(head_key);
  for (const Call& call : calls) {
    if (call.kind() == Call::GET_DEFINITION) read.keys.emplace_back(definition_key);
    if (call.chunks().empty()) continue;
    for (const std::uint32_t table : {0U, 1U})
      read.keys.push_back(receipt_key(table, call.chunks(0)));
    if (call.condition().has_last_position_of_name())
      read.keys.push_back(value_key(name_in_condition(call)));
  }
  return read;
}

Transaction::Transaction(std::vector<queue::Record> records, std::uint64_t now,
                         std::uint64_t writer, queue::ClockSteps clock_steps)
    : now_(now), clock_steps_(std::move(clock_steps)), writer_(writer) {
  for (queue::Record& record : records) records_[record.key] = std::move(record.value);
  get(head_key, head_);
}

void Transaction::prepare(const Call& call) {
  if (head_.epoch() == 0 || call.life() != head_.life()) return;
  if (call.kind() == Call::SET_RETENTION) {
    if (call.has_age_ms_max()) head_.set_age_ms_max(call.age_ms_max());
    if (call.has_bytes_max()) head_.set_bytes_max(call.bytes_max());
    if (call.keep_last()) head_.set_keep_last(true);
  } else if (call.kind() == Call::PURGE && may_purge(call)) {
    purge_position_ = std::max(purge_position_, call.position());
    purge_time_ = std::max(purge_time_, call.time());
  }
}

queue::ReadRecords Transaction::unapplied_chunks() const {
  return read_table(chunk_key(head_.values_to() + 1), SIZE_MAX);
}

void Transaction::fill_table(const std::vector<queue::Record>& chunks) {
  head_.set_values_to(std::max(head_.values_to(), head_.first() - 1));
  has_damaged_chunk_ = chunks.empty() && lacks_values();
  durable::Chunk chunk;
  for (const queue::Record& stored : chunks) {
    has_damaged_chunk_ = !durable::parse(stored.value, chunk) || !durable::is_valid(chunk);
    if (has_damaged_chunk_) return;
    table_.add(chunk);
    head_.set_values_to(last_of(stored.key));
  }
}

// After a restore, the position may stand for a message that the caller has never seen.
bool Transaction::may_purge(const Call& call) const {
  return call.position() == 0 || durable::contains(head_, {call.epoch(), call.position() - 1});
}

std::uint64_t Transaction::age_of(std::uint64_t time) const {
  return static_cast<std::uint64_t>(
      clock_steps_.age(static_cast<queue::Millis>(time), static_cast<queue::Millis>(now_)));
}

bool Transaction::is_too_old() const {
  const std::uint64_t age = age_of(head_.first_time());
  return head_.first_time() < purge_time_ || (head_.age_ms_max() != 0 && age > head_.age_ms_max());
}

// The newest chunk stays, or a large one would be acknowledged and never be readable.
bool Transaction::is_too_large() const {
  return head_.bytes_max() != 0 && head_.bytes() > head_.bytes_max() && !only_newest_;
}

bool Transaction::exceeds_retention() const {
  return head_.first() <= head_.last() && head_.epoch() != 0 && may_trim() &&
         (is_too_old() || is_too_large() || head_.first() < purge_position_);
}

queue::ReadRecords Transaction::oldest_extents() const {
  return read_table(extent_key(head_.first_time(), head_.first()), trimmed_chunks_max);
}

void Transaction::trim(const std::vector<queue::Record>& extents) {
  for (const queue::Record& record : extents) {
    durable::Extent extent;
    if (!durable::parse(record.value, extent)) return;
    head_.set_first_time(extent.time());
    if (!may_trim()) return;
    only_newest_ = extent.last() == head_.last();
    if (!is_too_old() && !is_too_large() && extent.last() >= purge_position_) {
      if (extent.first() < purge_position_) to_split_ = extent;
      return;
    }
    changes_.push_back({record.key, std::nullopt});
    changes_.push_back({chunk_key(extent.last()), std::nullopt});
    head_.set_first(extent.last() + 1);
    head_.set_bytes(head_.bytes() - extent.bytes());
  }
  unfinished_ = !extents.empty() && exceeds_retention();
}

std::optional<queue::ReadRecords> Transaction::chunk_to_split() const {
  if (!to_split_) return std::nullopt;
  return queue::ReadRecords{.keys = {chunk_key(to_split_->last())}};
}

void Transaction::split(const std::vector<queue::Record>& chunks) {
  durable::Extent extent = *std::exchange(to_split_, std::nullopt);
  durable::Chunk chunk;
  if (chunks.empty() || !durable::parse(chunks.front().value, chunk)) return;
  const auto removed = static_cast<std::uint32_t>(purge_position_ - extent.first());
  chunk = part_of(chunk, Buffer::copy_of(chunk.batch()), removed, chunk.count() - removed);
  chunk.set_position(purge_position_);
  chunk.set_time(extent.time());
  changes_.push_back({chunk_key(extent.last()), chunk.SerializeAsString()});
  changes_.push_back({extent_key(extent.time(), extent.first()), std::nullopt});
  head_.set_first(purge_position_);
  const std::size_t bytes = chunk.batch().size() + chunk.names().size();
  head_.set_bytes(head_.bytes() - extent.bytes() + bytes);
  extent.set_first(purge_position_);
  extent.set_bytes(bytes);
  changes_.push_back({extent_key(extent.time(), extent.first()), extent.SerializeAsString()});
}

Answer Transaction::apply(Call call) {
  const bool exists = head_.epoch() != 0;
  const bool outdated = exists && call.life() > head_.life();
  if (call.kind() == Call::CREATE && (!exists || outdated)) create(call);
  if (call.kind() == Call::SET_DEFINITION && outdated) {
    head_.Clear();
    deleted_ = true;
  }
  if (head_.epoch() == 0 || (call.kind() != Call::GET_DEFINITION && call.life() != head_.life()))
    return durable::failure(errc::no_such_group);
  Answer answer;
  answer.set_error(static_cast<std::uint32_t>(execute(call, answer)));
  if (answer.error() != 0) return answer;
  if (call.kind() != Call::CREATE && !answer.has_head()) *answer.mutable_head() = head_;
  return answer;
}

errc Transaction::execute(Call& call, Answer& answer) {
  switch (call.kind()) {
    case Call::CREATE: return {};
    case Call::APPEND:
    case Call::APPEND_IF: return append(call, answer);
    case Call::OPEN: return open(call, answer);
    case Call::COMMIT:
      if (!durable::contains(head_, {call.epoch(), call.position()})) return errc::bad_position;
      return commit(call.consumer(), call.position());
    case Call::FORGET:
      records_.erase(consumer_key(call.consumer()));
      changes_.push_back({consumer_key(call.consumer()), std::nullopt});
      return {};
    case Call::DESCRIBE:
      for (const auto& record : records_)
        if (is_consumer(record)) durable::parse(record.second, *answer.add_consumers());
      return {};
    case Call::PURGE:
      if (!may_purge(call)) return errc::bad_position;
      [[fallthrough]];
    case Call::SET_RETENTION:
      if (has_damaged_chunk_) return errc::protocol;
      answer.set_time(now_);
      answer.set_more(unfinished_ || lacks_values());
      return {};
    case Call::GET_RETENTION:
      answer.mutable_head()->set_age_ms_max(head_.age_ms_max());
      answer.mutable_head()->set_bytes_max(head_.bytes_max());
      answer.mutable_head()->set_keep_last(head_.keep_last());
      return {};
    case Call::GET_DEFINITION:
      if (call.first_store() != 0) {
        if (!is_meant_by(call, records_[definition_key])) return errc::no_such_group;
        head_.set_last_rival(call.rival());
      }
      answer.set_definition(records_[definition_key]);
      return {};
    case Call::SET_DEFINITION: put(definition_key, call.definition()); return {};
    case Call::REINSTATE:
      head_.set_life(static_cast<std::uint32_t>(call.position()));
      put(definition_key, call.definition());
      return {};
    default: return errc::version;
  }
}

void Transaction::create(const Call& call) {
  if (records_.contains(head_key) || !changes_.empty()) changes_ = {{"a", std::nullopt, "z"}};
  records_.clear();
  deleted_ = false;
  ids_ = nullptr;  // they are those of the previous log
  names_ = nullptr;
  table_ = {};
  head_.Clear();
  head_.set_epoch(std::max(now_ / 1000, durable::epoch_min) + call.life());
  head_.set_life(call.life());
  head_.set_first(1);
  head_.set_identity(writer_);
  head_.set_age_ms_max(call.age_ms_max());
  head_.set_bytes_max(call.bytes_max());
  head_.set_keep_last(call.keep_last());
  head_.set_receipt_table_time(now_);
  durable::begin_epoch(head_, writer_, now_);
  put(definition_key, call.definition());
}

errc Transaction::append(Call& call, Answer& answer) {
  if (call.chunks().empty()) return errc::protocol;
  const durable::Chunk& first = call.chunks(0);
  durable::Receipt receipt;
  if (!get(receipt_key(head_.receipt_table(), first), receipt))
    get(receipt_key(1 - head_.receipt_table(), first), receipt);
  if (first.sequence() <= receipt.sequence()) {
    const durable::Receipt* stored = find_receipt(receipt, first.sequence());
    if (stored == nullptr) return errc::conflict;  // a delayed retry
    answer.set_position(stored->position());
    *answer.mutable_repeats() = stored->repeats();
    answer.set_cause(stored->refusal());
    return stored->refusal() == 0 ? errc{} : errc::conflict;
  }
  if (call.after() != 0 && call.after() != receipt.sequence()) return errc::conflict;
  answer.set_position(head_.last() + 1);
  const errc verdict = call.kind() == Call::APPEND_IF ? check_condition(call, answer) : errc{};
  // A false condition gets a receipt too, or a delayed retry might be stored after the refusal.
  if (verdict != errc{} && verdict != errc::conflict) return verdict;
  receipt.set_refusal(answer.cause());
  expire_receipts();
  add_receipt(receipt, first.sequence(), answer.position(), call);
  const std::string key = receipt_key(head_.receipt_table(), first);
  if (verdict == errc{}) {
    durable::begin_epoch(head_, writer_, now_);
    add_new_messages(call, answer);
  }
  *receipt.mutable_repeats() = answer.repeats();
  put(key, receipt.SerializeAsString());
  return verdict;
}

errc Transaction::check_condition(const Call& call, Answer& answer) const {
  const durable::Condition& condition = call.condition();
  const auto refuse = [&](ErrorCause cause, std::uint64_t actual) {
    answer.set_cause(static_cast<std::uint32_t>(cause));
    answer.set_position(actual);
    return errc::conflict;
  };
  if (condition.unsupported() != 0)
    return refuse(ErrorCause::unchecked_condition, condition.unsupported());
  if (!condition.log().empty() && condition.log() != call.name())
    return refuse(ErrorCause::wrong_log, 0);
  // A repeat is acknowledged, although the first message has made its condition false.
  if (ids_ != nullptr && ids_->position_of(wire::id_at(call.chunks(0).ids(), 0)) != 0) return {};
  if (condition.has_last_position_of_name()) {
    const auto last = last_position_of(name_in_condition(call));
    if (!last && last.error() == errc::limit) refuse(ErrorCause::unchecked_condition, 0);
    if (!last) return last.error();
    if (*last != condition.last_position_of_name())
      return refuse(ErrorCause::wrong_last_position, *last);
  }
  if (condition.has_last_position() && condition.last_position() != head_.last())
    return refuse(ErrorCause::wrong_last_position, head_.last());
  if (!condition.last_id().empty() &&
      (head_.last_id_position() != head_.last() || head_.last_id() != condition.last_id()))
    return refuse(ErrorCause::wrong_last_id, 0);
  return {};
}

// Returns 0 if the name has no message. The error no_storage makes the caller retry while the table
// or the index grows.
boost::system::result<std::uint64_t, errc> Transaction::last_position_of(
    const std::string& name) const {
  if (has_whole_table(head_)) {
    durable::Chunk stored;
    get(value_key(name), stored);
    const durable::Chunk* added = table_.find(name);
    const durable::Chunk& last = added != nullptr ? *added : stored;
    return node::is_removal(last.batch()) ? std::uint64_t{0} : last.position();
  }
  if (names_ == nullptr) return errc::no_storage;
  const auto added = added_names_.find(name);
  const auto last = added == added_names_.end() ? names_->find(name, head_) : added->second;
  if (!last) return errc::limit;
  return *last;
}

void Transaction::add_new_messages(Call& call, Answer& answer) {
  durable::IdRecord record;
  std::uint32_t offset = 0;  // of the chunk in the append
  bool renewed = false;
  for (durable::Chunk& chunk : *call.mutable_chunks()) {
    offset += chunk.count();
    if (chunk.ids().empty() || ids_ == nullptr) {
      add_chunk(chunk);
      continue;
    }
    // A repeat that was exempt from its condition must not be forgotten now.
    const bool is_exempt =
        call.has_condition() && ids_->position_of(wire::id_at(chunk.ids(), 0)) != 0;
    if (!std::exchange(renewed, true) && !is_exempt) renew_ids(answer);
    Buffer batch;
    std::vector<std::size_t> digests;
    for (std::uint32_t index = 0; index < chunk.count();) {
      auto [count, earlier] = ids_->find_or_add(chunk, index, head_.last() + 1);
      if (earlier != 0) {
        if (digests.empty()) digests = digests_of(chunk);
        durable::Repeat repeat;
        repeat.set_index(offset - chunk.count() + index);
        repeat.set_count(count);
        repeat.set_position(earlier);
        count = add_repeats(chunk, std::span(digests).subspan(index), std::move(repeat), answer);
      } else {
        note_ids(record, chunk, index, count, head_.last() + 1);
        if (count != chunk.count() && batch.empty()) batch = Buffer::copy_of(chunk.batch());
        durable::Chunk part;
        if (count != chunk.count()) part = part_of(chunk, batch, index, count);
        add_chunk(count == chunk.count() ? chunk : part);
        head_.mutable_ids()->set_last_position(head_.last());
      }
      index += count;
    }
  }
  if (record.runs().empty()) return;
  if (const auto& run = *record.runs().rbegin(); run.first_number() == 0) {
    const wire::IdHash id = wire::id_at(run.ids(), run.count() - 1);
    head_.set_last_id(id.data(), id.size());
    head_.set_last_id_position(head_.ids().last_position());
  }
  changes_.push_back(
      {ids_key(head_.ids().generation(), head_.ids().last_position()), record.SerializeAsString()});
}

// Answers the messages of `repeat`, with which `digests` begins. Returns how many it has answered.
// That is the rest of the chunk if a series differs from its original, or two imports would mix.
std::uint32_t Transaction::add_repeats(const durable::Chunk& chunk,
                                       std::span<const std::size_t> digests, durable::Repeat repeat,
                                       Answer& answer) {
  std::uint32_t same = 0;
  while (same < repeat.count() &&
         !originals_.differs(repeat.position() + same, digests[same], changes_))
    ++same;
  const bool is_series = chunk.first_number() != 0;
  const bool is_whole = same == repeat.count();
  repeat.set_count(same);
  if (same != 0) *answer.add_repeats() = repeat;
  if (is_whole) return same;
  repeat.set_index(repeat.index() + same);
  repeat.set_count(is_series ? static_cast<std::uint32_t>(digests.size()) - same : 1);
  repeat.set_position(is_series ? 0 : repeat.position() + same);
  repeat.set_is_refused(true);
  *answer.add_repeats() = repeat;
  return same + repeat.count();
}

// A generation is dropped only once its successor is full, or as old as the window.
void Transaction::renew_ids(Answer& answer) {
  durable::IdState& state = *head_.mutable_ids();
  if (state.last_position() == 0) state.set_time(now_);
  const bool early = age_of(state.time()) < PublishIds::window_ms;
  if (early && !ids_->is_full(head_.last())) return;
  changes_.push_back({ids_key(0, 0), std::nullopt, ids_key(state.generation(), 0)});
  state.set_generation(state.generation() + 1);
  state.set_time(now_);
  const bool had_series = ids_->has_series();
  const std::size_t dropped = ids_->begin_generation();
  if (had_series) put(series_key, ids_->retained().to_record().SerializeAsString());
  if (early) answer.set_ids_forgotten(static_cast<std::uint32_t>(dropped));
}

// A generation takes ids for at most one window.
bool Transaction::have_ids_expired() const {
  return head_.has_ids() && age_of(head_.ids().time()) >= 2 * PublishIds::window_ms;
}

void Transaction::expire_ids() {
  if (!have_ids_expired()) return;
  const bool had_series = ids_->has_series();
  ids_->expire();
  if (had_series) put(series_key, ids_->retained().to_record().SerializeAsString());
  changes_.push_back({ids_key(0, 0), std::nullopt, ids_key(UINT64_MAX, 0)});
  head_.clear_ids();
}

void Transaction::add_chunk(durable::Chunk& chunk) {
  durable::Extent extent;
  extent.set_first(head_.last() + 1);
  extent.set_last(head_.last() + chunk.count());
  extent.set_bytes(chunk.batch().size() + chunk.names().size());
  extent.set_time(std::max(now_, head_.last_time()));  // the index must stay in position order
  chunk.set_position(extent.first());
  chunk.set_time(extent.time());
  if (std::string_view names = chunk.names(); names_ != nullptr) {
    if (names.empty()) added_names_[{}] = extent.last();
    for (std::uint64_t position = extent.first(); !names.empty(); ++position)
      added_names_[std::string(wire::take_name(names))] = position;
  }
  if (has_whole_table(head_)) {
    table_.add(chunk);
    head_.set_values_to(extent.last());
  }
  chunk.clear_ids();
  chunk.clear_first_number();
  changes_.push_back({chunk_key(extent.last()), chunk.SerializeAsString()});
  changes_.push_back({extent_key(extent.time(), extent.first()), extent.SerializeAsString()});
  if (head_.bytes() == 0) head_.set_first_time(extent.time());
  head_.set_last(extent.last());
  head_.set_last_time(extent.time());
  head_.set_bytes(head_.bytes() + extent.bytes());
}

// Two tables take turns, and the older one is emptied before it is used again.
void Transaction::expire_receipts() {
  if (age_of(head_.receipt_table_time()) < receipt_lifetime_ms) return;
  const std::uint32_t table = 1 - head_.receipt_table();
  head_.set_receipt_table(table);
  head_.set_receipt_table_time(now_);
  changes_.push_back({receipt_table(table), std::nullopt, receipt_table(table + 1)});
  records_.erase(records_.lower_bound(receipt_table(table)),
                 records_.lower_bound(receipt_table(table + 1)));
}

errc Transaction::open(const Call& call, Answer& answer) {
  if (durable::Consumer consumer; get(consumer_key(call.consumer()), consumer)) {
    answer.set_position(consumer.position() + 1);
    return check_filter(call.consumer(), call, answer);
  }
  // With a table, the caller goes on with READ_VALUES instead.
  if (call.start() == Call::LAST && call.condition().has_last_position_of_name() &&
      !head_.keep_last()) {
    if (names_ == nullptr) return errc::no_storage;  // the caller retries while the index grows
    const std::uint64_t last = names_->find(call.condition().name(), head_).value_or(0);
    answer.set_position(last != 0 ? last : head_.last() + 1);
    return {};
  }
  switch (call.start()) {
    case Call::EARLIEST: answer.set_position(head_.first()); break;
    case Call::LAST: answer.set_position(std::max(head_.first(), head_.last())); break;
    case Call::POSITION: answer.set_position(call.position()); break;
    default: answer.set_position(head_.last() + 1);
  }
  if (answer.position() == 0 || answer.position() > head_.last() + 1) return errc::bad_position;
  if (call.consumer().empty()) return check_filter(call.resumed_consumer(), call, answer);
  answer.set_new_consumer(true);
  const errc error = commit(call.consumer(), answer.position() - 1);
  return error == errc{} ? check_filter(call.consumer(), call, answer) : error;
}

// A consumer that has no stored filter yet gets that of the call.
errc Transaction::check_filter(const std::string& name, const Call& call, Answer& answer) {
  durable::Consumer consumer;
  if (!call.has_filter() || !get(consumer_key(name), consumer)) return {};
  if (!consumer.has_filter()) {
    consumer.set_filter(call.filter());
    put(consumer_key(name), consumer.SerializeAsString());
  }
  if (filter_covers(call.filter(), consumer.filter())) return {};
  *answer.add_consumers() = std::move(consumer);
  return errc::conflict;
}

errc Transaction::commit(const std::string& name, std::uint64_t position) {
  if (!records_.contains(consumer_key(name)) &&
      static_cast<std::size_t>(std::ranges::count_if(records_, is_consumer)) >= consumers_max)
    return errc::limit;
  durable::Consumer consumer;
  get(consumer_key(name), consumer);
  consumer.set_name(name);
  consumer.set_position(position);
  put(consumer_key(name), consumer.SerializeAsString());
  return {};
}

std::vector<queue::RecordChange> Transaction::take_changes() {
  if (const std::string head = head_.SerializeAsString(); head != records_[head_key])
    put(head_key, head);
  table_.move_to(changes_);
  return std::exchange(changes_, {});
}

std::string Transaction::definition() const {
  const auto found = records_.find(definition_key);
  return deleted_ || found == records_.end() ? std::string() : found->second;
}

bool Transaction::get(const std::string& key, google::protobuf::MessageLite& value) const {
  const auto found = records_.find(key);
  return found != records_.end() && durable::parse(found->second, value);
}

void Transaction::put(const std::string& key, const std::string& value) {
  redefined_ |= key == definition_key;
  records_[key] = value;
  changes_.push_back({key, value});
}

}  // namespace canopy::durable
