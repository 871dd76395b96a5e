// One subscription of a WebSocket client, with the requests that await its replies. Used on the
// node's executor only.
#pragma once

#include <functional>
#include <map>
#include <string>

#include "clients/web/pubsub/commands.hpp"
#include "clients/web/pubsub/feed.hpp"
#include "clients/web/transport/websocket.hpp"

namespace canopy::web {

void write_json_frame(Connection& connection, const json::object& object);

class SocketFeed final : public Feed {
 public:
  struct Setup {
    std::string id;       // the client's name for the subscription
    bool binary = false;  // messages are sent as binary frames
    ResultHandler started;
    std::function<void()> ended;  // also after a failed start
  };

  SocketFeed(Hub& hub, std::shared_ptr<Connection> connection, GroupName group, JoinOptions options,
             Setup setup);

  void reply(const std::string& request_id, Content content, std::uint32_t status,
             ResultHandler done);
  void decline(const std::string& request_id) { requests_.erase(request_id); }
  // Fails the start if it is still in progress, and calls Setup::ended.
  void cancel();

 private:
  void on_started(error_code error) override;
  void on_messages(const Message& run, std::uint32_t count) override;
  void on_notice(const Event& event) override;

  Opcode opcode() const noexcept { return setup_.binary ? Opcode::binary : Opcode::text; }
  Payload frames_of(const EncodedRun& run) const;

  Setup setup_;
  std::string opening_;                          // the start of each message's JSON
  std::map<std::string, WantedReply> requests_;  // dropping an entry declines the request
};

}  // namespace canopy::web
