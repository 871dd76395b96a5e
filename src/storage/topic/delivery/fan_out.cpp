#include "storage/topic/delivery/fan_out.hpp"

#include <algorithm>

#include "base/uuid.hpp"

namespace canopy::topic {

FanOut::FanOut(Topic& topic, Outboxes& outboxes)
    : topic_(topic), outboxes_(outboxes), bytes_(topic.context.job_bytes) {}

void FanOut::restore(const queue::Record& job) {
  added_ = committed_ = key_number(job.key);
  if (jobs_++ == 0) read_ = added_ - 1;
  bytes_.set(bytes_.amount() + job.value.size());
}

bool FanOut::full() const {
  const std::size_t limit = topic_.limits.job_bytes_max;
  return bytes_.amount() >= limit / 4 || bytes_.total() >= limit;
}

void FanOut::add(Message& message) {
  Random& random = topic_.context.random;
  const std::uint64_t high = random.next();
  message.id = Uuid::from_random_bits(high, random.next()).to_string();
  message.number = added_ = topic_.journal.next_number();
  message.time = topic_.host.now();
  if (jobs_++ == 0) read_ = added_ - 1;
  std::string record = encode(message);
  bytes_.set(bytes_.amount() + record.size());
  topic_.journal.put(record_key(Table::job, {message.number}), std::move(record));
}

void FanOut::commit() {
  topic_.journal.commit([this, added = added_] {
    committed_ = added;
    poll();
  });
}

void FanOut::poll() {
  constexpr Millis blocked_pause = 100;
  if (reading_ || read_ >= committed_ || batches_.size() >= 2) return;
  reading_ = true;
  // Backlogs must not use up the space that is reserved for deletes.
  if (topic_.host.storage_problem().empty() && !topic_.host.base_url().empty())
    return topic_.context.rounds.acquire(lifetime_.guard([this](const Slot& slot) { read(slot); }));
  topic_.host.after(blocked_pause, lifetime_.guard([this] {
    reading_ = false;
    poll();
  }));
}

void FanOut::read(const Slot& slot) {
  constexpr std::size_t round_copies = 25'600;
  constexpr std::size_t round_bytes_max = std::size_t{128} << 10;
  const std::size_t subscribers = std::max<std::size_t>(topic_.subscriptions().all().size(), 1);
  const std::size_t count = std::clamp<std::size_t>(round_copies / subscribers, 8, 256);
  topic_.journal.read({record_key(Table::job, {read_ + 1}),
                       record_key(Table::job, {committed_ + 1}), count, round_bytes_max},
                      [this, slot](queue::Records& records) { accept(records, slot); });
}

void FanOut::accept(queue::Records& read, const Slot& slot) {
  if (read.records.empty()) throw std::runtime_error("a stored job is missing");
  Batch batch{nullptr, {}, 0, slot};
  std::vector<Message> messages;
  for (queue::Record& record : read.records) {
    messages.push_back(Codec<Message>::decode(record.value));
    batch.bytes += record.value.size();
    batch.keys.push_back(std::move(record.key));
  }
  read_ = messages.back().number;
  reading_ = false;
  batch.round = std::make_unique<Round>(topic_, outboxes_, std::move(messages));
  Round& round = *batches_.emplace_back(std::move(batch)).round;
  if (batches_.size() == 1)
    round.run([this] { finish_round(); });
  else
    round.prepare();
  poll();
}

void FanOut::finish_round() {
  const Batch& batch = batches_.front();
  for (const std::string& key : batch.keys) topic_.journal.erase(key);
  topic_.journal.commit();
  jobs_ -= batch.keys.size();
  bytes_.set(bytes_.amount() - batch.bytes);
  release_waiters(key_number(batch.keys.back()));
  batches_.pop_front();
  if (!batches_.empty()) batches_.front().round->run([this] { finish_round(); });
  poll();
}

void FanOut::after_current_jobs(Task then) {
  constexpr Millis wait_max = 5 * second_ms;
  if (jobs_ == 0 || topic_.context.rounds.paused()) return then();
  waiters_.emplace(added_, std::move(then));
  topic_.host.after(wait_max, lifetime_.guard([this, added = added_] { release_waiters(added); }));
}

void FanOut::release_waiters(std::uint64_t through) {
  while (!waiters_.empty() && waiters_.begin()->first <= through)
    waiters_.extract(waiters_.begin()).mapped()();
}

}  // namespace canopy::topic
