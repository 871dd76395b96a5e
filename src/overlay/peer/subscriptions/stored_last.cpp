#include "overlay/peer/subscriptions/stored_last.hpp"

#include "overlay/durable/calls.hpp"
#include "overlay/peer/common/removal_header.hpp"
#include "overlay/peer/common/values.hpp"
#include "overlay/wire/value_batch.hpp"

namespace canopy::node {
namespace {

wire::Multicast message_at(const durable::Chunk& chunk, std::uint32_t index) {
  wire::BatchReader contents(chunk.batch(), chunk.count());
  for (std::uint32_t skipped = 0; skipped < index; ++skipped) contents.next();
  wire::Multicast message;
  message.id = durable::first_id(chunk);
  message.id.sequence += index;
  message.body = Buffer::copy_of(contents.next());
  return message;
}

// The page starts at the subject, so that its first message decides.
StoredLast stored_value(const durable::Answer& page, std::string_view subject) {
  if (page.values().empty()) return {};
  const durable::ValueBatch& batch = page.values(0);
  if (!wire::is_value_batch(batch.body(), batch.count())) return {};
  const auto value = wire::ValueEntry::parse(wire::BatchReader(batch.body(), batch.count()).next());
  if (value.message.name != subject) return {};
  if (node::is_removal(value.message.content)) return {.is_removed = true};
  wire::Multicast message;
  message.id = {durable::id_in(std::string(value.publisher)).value(), value.incarnation,
                value.message.number};
  message.body = Buffer::copy_of(value.message.content);
  return {std::move(message)};
}

// Returns the page's message at `position`, if it has this subject. The subject must be checked,
// because the log may have been restored since it gave the position.
std::optional<wire::Multicast> stored_message(const durable::Answer& page, std::uint64_t position,
                                              std::string_view subject) {
  durable::Chunk chunk;
  if (page.chunks().empty()) return std::nullopt;
  const bool is_parsed = durable::parse(page.chunks(0), chunk);
  if (!is_parsed || !durable::is_valid(chunk) || chunk.names().empty() ||
      position - chunk.position() >= chunk.count())
    return std::nullopt;
  const auto index = static_cast<std::uint32_t>(position - chunk.position());
  std::string_view names = chunk.names();
  wire::take_names(names, index);
  if (wire::take_name(names) != subject) return std::nullopt;
  return message_at(chunk, index);
}

}  // namespace

void find_stored_last(durable::Client& client, const wire::GroupName& log,
                      const std::string& subject, const std::string& token, Duration time_max,
                      OnStoredLast done) {
  // The timeout and the answer both call this, and the first call counts.
  const auto finish =
      [pending = std::make_shared<OnStoredLast>(std::move(done))](const StoredLast& found) {
        const OnStoredLast call = std::exchange(*pending, nullptr);
        if (call) call(found);
      };
  scribe::Scribe& groups = client.host().scribe;
  client.after(time_max, [finish] { finish({}); });
  const wire::ProofRef proof = groups.access_control().prove(scribe::group_id(log, Id::bits),
                                                             wire::Right::join, token_key(token));
  durable::Call open = durable::make_call(durable::Call::OPEN, log, proof);
  open.set_start(durable::Call::LAST);
  open.mutable_condition()->set_name(subject);
  open.mutable_condition()->set_last_position_of_name(0);
  client.call(std::move(open), [=, &client](const durable::Answer& opened) {
    const std::uint64_t position = opened.position();
    if (opened.error() != 0) return finish({});
    if (opened.head().keep_last()) {
      durable::Call read = durable::make_call(durable::Call::READ_VALUES, log, proof);
      read.set_first_name(subject);
      read.set_with_removals(true);
      read.set_page_bytes(1);
      return client.call(std::move(read),
                         [=](const durable::Answer& page) { finish(stored_value(page, subject)); });
    }
    if (position > opened.head().last()) return finish({.is_removed = opened.head().first() > 1});
    durable::Call read = durable::make_call(durable::Call::READ, log, proof);
    read.set_position(position);
    read.set_page_bytes(1);
    client.call(std::move(read), [=](const durable::Answer& page) {
      finish({stored_message(page, position, subject)});
    });
  });
}

}  // namespace canopy::node
