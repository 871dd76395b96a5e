#include "clients/web/pubsub/run_encoder.hpp"

#include "clients/web/pubsub/event_json.hpp"
#include "overlay/peer/subscriptions/message_run.hpp"

namespace canopy::clients::web {
namespace {

constexpr std::size_t run_cache_bytes_max = std::size_t{16} << 20;
constexpr std::size_t usual_envelope_bytes = 160;

std::size_t cached_bytes(const EncodedRun& run) {
  std::size_t bytes = 512;  // the key and the bookkeeping
  for (const Payload& message : run.messages) bytes += sizeof message + message.size();
  return bytes;
}

}  // namespace

std::shared_ptr<const EncodedRun> RunEncoder::encode(const Message& run, std::uint32_t count,
                                                     bool binary) {
  if (run.anycast || run.last || run.request) return encode_now(run, count, binary);
  while (bytes_ > run_cache_bytes_max) {
    const auto oldest = by_age_.pop();
    bytes_ -= cached_bytes(*oldest->second);
    cache_.erase(oldest);
  }
  const auto [entry, added] = cache_.try_emplace(
      RunKey{run.id, count, binary, run.epoch, run.position, run.stored_at_ms, run.group});
  if (added) {
    entry->second = encode_now(run, count, binary);
    bytes_ += cached_bytes(*entry->second);
    by_age_.push(entry);
  }
  return entry->second;
}

void RunEncoder::clear() {
  cache_.clear();
  by_age_ = {};
  bytes_ = 0;
}

std::shared_ptr<const EncodedRun> RunEncoder::encode_now(Message run, std::uint32_t count,
                                                         bool binary) const {
  const auto text = std::make_shared<std::string>();
  text->reserve(run.payload.size() + count * usual_envelope_bytes);
  std::vector<Event> events;
  events.reserve(count);
  if (count > 1) node::take_from_run(run, count, count - 1, &events);
  events.emplace_back(std::move(run));

  std::vector<std::size_t> offsets{0};
  for (const Event& event : events) {
    const auto& message = std::get<Message>(event);
    append_message_fields(*text, message, cluster_, !binary);
    if (binary) text->append("\n").append(message.payload.view());
    offsets.push_back(text->size());
  }
  const auto encoded = std::make_shared<EncodedRun>();
  encoded->messages.resize(count);
  for (std::size_t i = 0; i < count; ++i)
    encoded->messages[i] = {
        text, std::string_view(*text).substr(offsets[i], offsets[i + 1] - offsets[i])};
  return encoded;
}

}  // namespace canopy::clients::web
