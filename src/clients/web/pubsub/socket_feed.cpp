#include "clients/web/pubsub/socket_feed.hpp"

#include <utility>

#include <boost/json/serialize.hpp>

#include "clients/web/pubsub/event_json.hpp"
#include "clients/web/transport/websocket.hpp"
#include "gateway/aws/json_writer.hpp"

namespace canopy::web {

void write_json_frame(Connection& connection, const json::object& object) {
  const std::string text = json::serialize(object);
  connection.write(frame_header(Opcode::text, text.size()));
  connection.write(text);
}

SocketFeed::SocketFeed(Hub& hub, std::shared_ptr<Connection> connection, GroupName group,
                       JoinOptions options, Setup setup)
    : Feed(hub, std::move(connection), std::move(group), std::move(options)),
      setup_(std::move(setup)),
      opening_(R"({"subscription":)") {
  gateway::append_json_string(opening_, setup_.id);
  opening_ += ',';
}

void SocketFeed::on_started(error_code error) {
  Result result = error ? failure(error) : Result{};
  result.body["subscription"] = setup_.id;
  if (!error) {
    result.body["mode"] = to_string(subscription().mode());
    result.body["after"] = format_position(subscription().position());
  }
  std::exchange(setup_.started, nullptr)(std::move(result));
  if (error) setup_.ended();
}

void SocketFeed::cancel() {
  if (setup_.started) return on_started(errc::cancelled);
  setup_.ended();
}

void SocketFeed::on_messages(const Message& run, std::uint32_t count) {
  if (run.request) requests_[format_id(run.id)] = *run.request;
  const auto encoded = hub().encoder.encode(run, count, setup_.binary);
  if (count > 1) return connection().write(frames_of(*encoded));
  // A single message may be large, so it is shared whatever the subscription's name.
  const Payload& fields = encoded->messages.front();
  connection().write(frame_header(opcode(), opening_.size() + fields.size()));
  connection().write(opening_);
  connection().write(fields);
}

// Subscriptions with the same name, which is the default, send the same bytes.
Payload SocketFeed::frames_of(const EncodedRun& run) const {
  constexpr std::size_t shared_names_max = 4;
  constexpr std::size_t header_bytes_max = 10;
  if (const auto found = run.frames.find(setup_.id); found != run.frames.end())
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
  if (run.frames.size() < shared_names_max) run.frames[setup_.id] = frames;
  return {frames, *frames};
}

void SocketFeed::on_notice(const Event& event) {
  if (const auto* request = std::get_if<RequestEnded>(&event)) decline(format_id(request->id));
  json::object notice = notice_json(event);
  notice["subscription"] = setup_.id;
  write_json_frame(connection(), notice);
  if (std::holds_alternative<Detached>(event)) setup_.ended();
}

void SocketFeed::reply(const std::string& request_id, Content content, std::uint32_t status,
                       ResultHandler done) {
  Message request;  // without a handle, the reply fails with not_awaited
  if (const auto found = requests_.extract(request_id)) request.request = found.mapped();
  hub().node.async_reply(
      request, std::move(content.payload), {std::move(content.headers), status},
      [done = std::move(done)](error_code error) { done(error ? failure(error) : Result{}); });
}

}  // namespace canopy::web
