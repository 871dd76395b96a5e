#include "storage/topic/delivery/backlog.hpp"

namespace canopy::topic {

namespace {

constexpr std::size_t probes_max = 256;
constexpr std::size_t read_bytes_max = std::size_t{256} << 10;

Millis due_time(std::string_view key) { return static_cast<Millis>(key_number(key, 1)); }

std::pair<std::uint64_t, std::uint64_t> due_time_and_number(std::string_view key) {
  return {key_number(key, 1), key_number(key, 2)};
}

}  // namespace

Backlog::Backlog(Topic& topic, std::uint64_t id, Task on_added)
    : topic_(topic), id_(id), on_added_(std::move(on_added)) {}

void Backlog::restore(std::uint64_t size) {
  size_ = size;
  unread_ = record_key(Table::backlog, {id_, 0});
}

std::optional<Millis> Backlog::next_due() const {
  if (unread_.empty()) return std::nullopt;
  return due_time(unread_);
}

void Backlog::add(const Delivery& delivery, Millis due, bool probe) {
  Journal& journal = topic_.journal;
  const std::string key =
      record_key(Table::backlog, {id_, static_cast<std::uint64_t>(due), journal.next_number()});
  journal.put(key, encode(delivery));
  store_size(size_ + 1);
  journal.commit(lifetime_.guard([this, key, probe] {
    rewind_to(key);
    if (probe) probes_.insert(due_time_and_number(key));
    if (probes_.size() > probes_max) probes_.erase(probes_.begin());
    on_added_();
  }));
}

void Backlog::take(std::size_t count_max, OnTaken done) {
  auto on_read = [this, done = std::move(done)](queue::Records& read) {
    if (!read.next.empty()) rewind_to(read.next);
    const Millis now = topic_.host.now();
    std::vector<Entry> entries;
    for (const queue::Record& record : read.records) {
      if (due_time(record.key) > now)
        rewind_to(record.key);
      else if (taken_.insert(record.key).second)
        entries.push_back({record.key, Codec<Delivery>::decode(record.value)});
    }
    done(entries);
  };
  topic_.journal.read({std::exchange(unread_, {}), record_key(Table::backlog, {id_ + 1}), count_max,
                       read_bytes_max},
                      lifetime_.guard(std::move(on_read)));
}

void Backlog::take_probe(OnTaken done) {
  const auto [due, number] = *probes_.rbegin();
  probes_.erase({due, number});
  auto on_read = [this, done = std::move(done)](queue::Records& read) {
    std::vector<Entry> entries;
    for (const queue::Record& record : read.records)
      if (taken_.insert(record.key).second)
        entries.push_back({record.key, Codec<Delivery>::decode(record.value)});
    done(entries);
  };
  topic_.journal.read({record_key(Table::backlog, {id_, due, number}),
                       record_key(Table::backlog, {id_, due, number + 1}), 1, read_bytes_max},
                      lifetime_.guard(std::move(on_read)));
}

void Backlog::remove(const std::string& key) {
  probes_.erase(due_time_and_number(key));
  topic_.journal.erase(key);
  store_size(size_ - 1);
  topic_.journal.commit(lifetime_.guard([this, key] { taken_.erase(key); }));
}

void Backlog::put_back(const std::string& key) {
  taken_.erase(key);
  rewind_to(key);
}

void Backlog::discard() {
  if (size_ == 0) return;
  topic_.journal.erase_range(record_key(Table::backlog, {id_}),
                             record_key(Table::backlog, {id_ + 1}));
  store_size(0);
}

void Backlog::rewind_to(const std::string& key) {
  if (unread_.empty() || key < unread_) unread_ = key;
}

void Backlog::store_size(std::uint64_t size) {
  size_ = size;
  const std::string key = record_key(Table::backlog_size, {id_});
  if (size == 0)
    topic_.journal.erase(key);
  else
    topic_.journal.put(key, encode(size));
}

}  // namespace canopy::topic
