#include "clients/web/pubsub/socket_sink.hpp"

#include <array>
#include <utility>

#include <boost/json/serialize.hpp>
#include <fmt/format.h>

#include "clients/web/pubsub/event_json.hpp"
#include "clients/web/transport/websocket.hpp"
#include "gateway/aws/json_writer.hpp"

namespace canopy::clients::web {

void write_json_frame(Connection& connection, const json::object& object) {
  const std::string text = json::serialize(object);
  connection.write(frame_header(Opcode::text, text.size()));
  connection.write(text);
}

SocketSink::SocketSink(WebContext& context, std::shared_ptr<Connection> connection, std::string id,
                       bool binary, ResultHandler started)
    : ConnectionSink(context, std::move(connection)),
      id_(std::move(id)),
      binary_(binary),
      started_(std::move(started)),
      opening_(R"({"subscription":)") {
  gateway::append_json_string(opening_, id_);
  opening_ += ',';
}

void SocketSink::on_started(error_code error, const Subscription& subscription) {
  Result result = error ? failure(error) : Result{};
  result.body["subscription"] = id_;
  if (!error) {
    result.body["mode"] = to_string(subscription.mode());
    result.body["after"] = after_text(subscription.position());
  }
  started_(std::move(result));
}

void SocketSink::on_messages(const Message& run, std::uint32_t count,
                             const StreamPosition& position) {
  context_.counts.delivered += count;
  const auto encoded = context_.encoder.encode(run, count, binary_);
  const bool has_after = moves_after(position, run.epoch);
  if (count > 1)
    return connection_->write(has_after ? frames_with_cursor(*encoded, position)
                                        : frames_of(*encoded));
  // A single message may be large, so it is shared whatever the subscription's name.
  for (const Payload& fields : encoded->messages) {
    const std::string after = has_after ? R"("after":")" + after_text(position) + R"(",)" : "";
    connection_->write(frame_header(opcode(), opening_.size() + after.size() + fields.size()));
    connection_->write(opening_ + after);
    connection_->write(fields);
  }
}

// Each message gets its own `after`, so that a client resumes exactly wherever it has stopped.
Payload SocketSink::frames_with_cursor(const EncodedRun& run, const StreamPosition& last) {
  constexpr std::size_t own_bytes_max = 48;  // of the frame's header, the sequence and the index
  const auto count = static_cast<std::uint32_t>(run.messages.size());
  const std::string start = fmt::format(R"({}"after":"{}-)", opening_, last.epoch);
  const std::string cursor = run_cursor(count);
  std::size_t size = 0;
  for (const Payload& fields : run.messages)
    size += own_bytes_max + start.size() + cursor.size() + fields.size();
  const auto frames = std::make_shared<std::string>();
  frames->reserve(size);
  for (std::uint32_t index = 0; index < count; ++index) {
    const std::uint32_t later = count - 1 - index;
    const fmt::format_int sequence(last.sequence - (last.sequence > later ? later : 0));
    const fmt::format_int ahead(index);
    const std::array<std::string_view, 6> parts{
        start,   {sequence.data(), sequence.size()},
        cursor,  {ahead.data(), cursor.empty() ? 0 : ahead.size()},
        R"(",)", run.messages[index].view()};
    std::size_t length = 0;
    for (const std::string_view part : parts) length += part.size();
    frames->append(frame_header(opcode(), length));
    for (const std::string_view part : parts) frames->append(part);
  }
  return {frames, *frames};
}

// Subscriptions with the same name, which is the default, send the same bytes.
Payload SocketSink::frames_of(const EncodedRun& run) const {
  constexpr std::size_t shared_names_max = 4;
  constexpr std::size_t header_bytes_max = 10;
  if (const auto found = run.frames.find(id_); found != run.frames.end())
    if (const auto shared = found->second.lock()) return {shared, *shared};
  std::size_t size = 0;
  for (const Payload& fields : run.messages)
    size += header_bytes_max + opening_.size() + fields.size();
  const auto frames = std::make_shared<std::string>();
  frames->reserve(size);
  for (const Payload& fields : run.messages)
    frames->append(frame_header(opcode(), opening_.size() + fields.size()))
        .append(opening_)
        .append(fields.view());
  if (run.frames.size() < shared_names_max) run.frames[id_] = frames;
  return {frames, *frames};
}

void SocketSink::on_notice(const Event& event, const StreamPosition& position) {
  json::object notice = notice_json(event, position);
  notice["subscription"] = id_;
  if (moves_after(position, position.epoch)) notice["after"] = after_text(position);
  write_json_frame(*connection_, notice);
}

void SocketSink::on_recall() {
  write_json_frame(*connection_, {{"event", "recall"}, {"subscription", id_}});
}

}  // namespace canopy::clients::web
