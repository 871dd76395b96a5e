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
    return connection_->write(
        frames_of(*encoded, has_after ? std::optional(position) : std::nullopt));
  // A single message may be large, so it is shared whatever the subscription's name.
  for (const Payload& fields : encoded->messages) {
    const std::string after = has_after ? R"("after":")" + after_text(position) + R"(",)" : "";
    connection_->write(frame_header(opcode(), opening_.size() + after.size() + fields.size()));
    connection_->write(opening_ + after);
    connection_->write(fields);
  }
}

// Subscriptions with the same name, which is the default, get frames that differ at most in their
// cursors. Each message has its own `after`, so that a client resumes wherever it has stopped.
Payload SocketSink::frames_of(const EncodedRun& run, const std::optional<StreamPosition>& last) {
  constexpr std::size_t shared_forms_max = 4;
  const auto count = static_cast<std::uint32_t>(run.messages.size());
  const std::string cursor = last ? run_cursor(count) : "";
  const FrameForm form{id_, last ? format_position(*last) : "", cursor.size()};
  const auto known = run.frames.find(form);
  auto frames = known == run.frames.end() ? nullptr : known->second.lock();
  if (!frames) {
    frames = make_frames(run, last, cursor);
    if (known != run.frames.end() || run.frames.size() < shared_forms_max)
      run.frames[form] = frames;
  }
  if (frames->bytes.compare(frames->cursor_offsets.front(), cursor.size(), cursor) == 0)
    return {frames, frames->bytes};
  const auto own = std::make_shared<std::string>(frames->bytes);
  for (const std::size_t offset : frames->cursor_offsets)
    cursor.copy(own->data() + offset, cursor.size());
  return {own, *own};
}

std::shared_ptr<const RunFrames> SocketSink::make_frames(const EncodedRun& run,
                                                         const std::optional<StreamPosition>& last,
                                                         const std::string& cursor) const {
  constexpr std::size_t own_bytes_max = 48;  // of the frame's header, the sequence and the index
  const std::size_t count = run.messages.size();
  const std::string start =
      last ? fmt::format(R"({}"after":"{}-)", opening_, last->epoch) : opening_;
  const std::uint64_t end = last ? last->sequence : 0;
  std::size_t size = 0;
  for (const Payload& fields : run.messages)
    size += own_bytes_max + start.size() + cursor.size() + fields.size();
  const auto frames = std::make_shared<RunFrames>();
  frames->bytes.reserve(size);
  for (std::size_t index = 0; index < count; ++index) {
    const std::size_t later = count - 1 - index;
    const fmt::format_int number(end - (end > later ? later : 0));
    const fmt::format_int ahead(index);
    const std::string_view sequence(number.data(), last ? number.size() : 0);
    const std::array<std::string_view, 4> rest{cursor,
                                               {ahead.data(), cursor.empty() ? 0 : ahead.size()},
                                               last ? R"(",)" : "",
                                               run.messages[index].view()};
    std::size_t length = start.size() + sequence.size();
    for (const std::string_view part : rest) length += part.size();
    frames->bytes.append(frame_header(opcode(), length)).append(start).append(sequence);
    frames->cursor_offsets.push_back(frames->bytes.size());
    for (const std::string_view part : rest) frames->bytes.append(part);
  }
  return frames;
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
