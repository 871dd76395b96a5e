#include "overlay/peer/subscriptions/message_run.hpp"

#include <cstring>

#include "overlay/peer/common/values.hpp"
#include "overlay/wire/value_batch.hpp"

namespace canopy::node {
namespace {

// Makes `message` the one in this entry. Its payload shares the bytes of `batch`.
void fill(Message& message, const wire::NamedEntry& entry, const Payload& batch) {
  message.group.name = entry.name;
  message.id.sequence = entry.number;
  message.payload =
      Payload(batch.owner(), wire::BatchReader(entry.content, 1).next_payload(message.headers));
}

void fill(Message& message, const wire::ValueEntry& entry, const Payload& batch) {
  message.epoch = entry.epoch;
  message.position = entry.position;
  message.stored_at_ms = entry.time_ms;
  std::memcpy(message.id.publisher.bytes.data(), entry.publisher.data(), entry.publisher.size());
  message.id.incarnation = entry.incarnation;
  fill(message, entry.message, batch);
}

// Whether the entry can stand `distance` places after `first` in a run with one name.
bool follows(const wire::NamedEntry& entry, const wire::NamedEntry& first, std::uint32_t distance) {
  return entry.number == first.number + distance && entry.name == first.name;
}

template <class Entry>
[[gnu::noinline]] void take_from_mixed_run(Message& run, std::uint32_t count, std::uint32_t taken,
                                           std::vector<Event>* events) {
  wire::BatchReader reader(run.payload.view(), count);
  const Payload batch = std::exchange(run.payload, {});
  for (std::uint32_t i = 0; i < taken; ++i) {
    const std::string_view entry = reader.next();
    if (events) fill(std::get<Message>(events->emplace_back(run)), Entry::parse(entry), batch);
    if (run.epoch != 0) ++run.position;
  }
  if (count - taken == 1) {
    fill(run, Entry::parse(reader.next()), batch);  // A run of one is a plain message.
  } else {
    run.payload = Payload(batch.owner(), reader.rest());
  }
}

}  // namespace

// Inlining the copy of a Message saves a call for each of its members.
[[gnu::flatten]] void take_from_run(Message& run, std::uint32_t count, std::uint32_t taken,
                                    std::vector<Event>* events) {
  if (run.group.name.empty())
    return is_value_run(run) ? take_from_mixed_run<wire::ValueEntry>(run, count, taken, events)
                             : take_from_mixed_run<wire::NamedEntry>(run, count, taken, events);
  wire::BatchReader reader(run.payload.view(), count);
  const Payload batch = std::exchange(run.payload, {});
  for (std::uint32_t i = 0; i < taken; ++i) {
    if (events) {
      auto& message = std::get<Message>(events->emplace_back(run));
      message.payload = Payload(batch.owner(), reader.next_payload(message.headers));
    } else {
      reader.next();
    }
    ++run.id.sequence;
    if (run.epoch != 0) ++run.position;
  }
  if (count - taken == 1) {
    run.payload = Payload(batch.owner(), reader.next_payload(run.headers));
  } else {
    run.payload = Payload(batch.owner(), reader.rest());
  }
}

std::vector<Event> events_of(Message&& run, std::uint32_t count) {
  std::vector<Event> events;
  events.reserve(count);
  if (count == 1) {
    events.emplace_back(std::move(run));
  } else {
    take_from_run(run, count, count, &events);
  }
  return events;
}

Run run_of_named(Message common, const wire::Batch& batch, std::size_t payload_bytes_max) {
  const auto is_valid = [&](std::string_view bytes) {
    if (!wire::NamedEntry::is_valid(bytes)) return false;
    const wire::NamedEntry entry = wire::NamedEntry::parse(bytes);
    return !entry.name.empty() && wire::has_valid_contents(entry.content, 1, payload_bytes_max);
  };
  wire::NamedEntry first;
  std::uint32_t valid = 0;
  bool uniform = true;  // The messages have one name and consecutive numbers.
  for (wire::BatchReader reader(batch.body.view(), batch.count); !reader.done();) {
    const std::string_view bytes = reader.next();
    if (!is_valid(bytes)) continue;
    if (valid == 0) first = wire::NamedEntry::parse(bytes);
    uniform = uniform && follows(wire::NamedEntry::parse(bytes), first, valid);
    ++valid;
  }
  if (valid == 0) return {};

  Run run{std::move(common), valid};
  if (valid == 1) {
    fill(run.message, first, to_payload(batch.body));
  } else if (valid == batch.count) {
    run.message.payload = to_payload(batch.body);
    if (!uniform) return run;
    // The batch becomes a run with one name, because clients' encoders share the work for those.
    split_mixed_run(Message(run.message), valid,
                    [&](const Message& whole, std::uint32_t) { run.message = whole; });
  } else {
    wire::BatchWriter kept;
    for (wire::BatchReader reader(batch.body.view(), batch.count); !reader.done();) {
      const std::string_view bytes = reader.next();
      if (is_valid(bytes)) wire::NamedEntry::parse(bytes).append_to(kept);
    }
    run.message.payload = to_payload(kept.finish().body);
  }
  return run;
}

Run run_of_values(std::string creator, const Payload& batch, std::uint32_t count) {
  if (!wire::is_value_batch(batch.view(), count)) return {};
  Run run{{}, count};
  run.message.group.creator = std::move(creator);
  run.message.last = true;
  run.message.payload = batch;
  if (count == 1) fill(run.message, wire::ValueEntry::parse(batch.view()), batch);
  return run;
}

void split_mixed_run(const Message& run, std::uint32_t count,
                     const std::function<void(const Message&, std::uint32_t)>& visit) {
  Message part = run;
  if (is_value_run(run)) {
    for (wire::BatchReader reader(run.payload.view(), count); !reader.done();) {
      fill(part, wire::ValueEntry::parse(reader.next()), run.payload);
      visit(part, 1);
    }
    return;
  }
  for (wire::BatchReader reader(run.payload.view(), count); !reader.done();) {
    const wire::NamedEntry first = wire::NamedEntry::parse(reader.next());
    wire::BatchWriter writer;
    std::uint32_t length = 1;
    for (; !reader.done(); ++length) {
      // A copy of the reader looks ahead, because this entry may begin the next run.
      const wire::NamedEntry entry = wire::NamedEntry::parse(wire::BatchReader(reader).next());
      if (!follows(entry, first, length)) break;
      if (length == 1) writer.append_encoded(first.content);
      writer.append_encoded(entry.content);
      reader.next();
    }
    fill(part, first, run.payload);
    if (length > 1) {
      part.headers.clear();
      part.payload = to_payload(writer.finish().body);
    }
    visit(part, length);
    if (part.epoch != 0) part.position += length;
  }
}

}  // namespace canopy::node
