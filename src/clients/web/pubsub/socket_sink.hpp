// Encodes one subscription of a WebSocket client. Used on the node's executor only.
#pragma once

#include "clients/web/pubsub/web_context.hpp"
#include "clients/web/transport/websocket.hpp"

namespace canopy::clients::web {

void write_json_frame(Connection& connection, const json::object& object);

class SocketSink final : public ConnectionSink {
 public:
  // `id` is the client's name for the subscription. With `binary`, messages are binary frames.
  SocketSink(WebContext& context, std::shared_ptr<Connection> connection, std::string id,
             bool binary, ResultHandler started);

  // The client will confirm its work. Call it before subscribing.
  void expect_confirmations() noexcept { work_window_ = std::size_t{2} << 20; }

 private:
  void on_started(error_code error, const Subscription& subscription) override;
  void on_messages(const Message& run, std::uint32_t count,
                   const StreamPosition& position) override;
  void on_notice(const Event& event, const StreamPosition& position) override;
  std::size_t work_window() const override { return work_window_; }
  void on_recall() override;

  Opcode opcode() const noexcept { return binary_ ? Opcode::binary : Opcode::text; }
  // `last` is the position of the run's last message, if the messages are to have `after`.
  Payload frames_of(const EncodedRun& run, const std::optional<StreamPosition>& last);
  std::shared_ptr<const RunFrames> make_frames(const EncodedRun& run,
                                               const std::optional<StreamPosition>& last,
                                               const std::string& cursor) const;

  const std::string id_;
  const bool binary_;
  const ResultHandler started_;
  std::size_t work_window_ = 0;
  std::string opening_;  // the start of each message's JSON
};

}  // namespace canopy::clients::web
