// The operations of canopy::Node that files::NodeEnv uses, on the command's client.
#pragma once

#include "canopy/daemon/context.hpp"
#include "overlay/peer/common/shared_content.hpp"

namespace canopy::tools {

class NodeCalls {
 public:
  explicit NodeCalls(Client& client) : library_(client.library()), io_(client.io()) {}

  // It does not own the loop, which outlives it.
  const std::shared_ptr<boost::asio::io_context>& event_loop() const noexcept { return loop_; }

  void async_join(const GroupName& group, const JoinOptions& options, const auto& done) {
    library_.join(group, options, client::posted<Subscription>(io_, done));
  }
  void async_publish(const GroupName& group, const Payload& payload, const PublishOptions& options,
                     const auto& done) {
    const auto content = node::content_of({}, payload, library_.payload_limit());
    if (!content) return done(content.error(), PublishResult());
    const auto observer = std::make_shared<node::CallingObserver>(
        [done](const node::BatchOutcome& outcome) { done(outcome.error, outcome.first); });
    library_.publish({.group = group, .options = options, .done = observer}, {*content, 1});
  }
  void async_request(const GroupName& group, const Payload& payload, const RequestOptions& options,
                     const auto& done) {
    library_.request(group, payload, options, std::make_shared<wire::MessageId>(),
                     client::posted<RequestResult>(io_, done));
  }
  void async_reply(const Message& request, const Payload& payload, const ReplyOptions& options,
                   const auto& done) {
    library_.reply(request.request.value().handle, payload, options, client::posted<>(io_, done));
  }
  void async_create(const GroupName& group, const CreateOptions& options, const auto& done) {
    client::create_with(library_, group, options, client::posted<CreateResult>(io_, done));
  }
  void async_delete_group(const GroupName& group, const std::string& token, const auto& done) {
    client::delete_group(library_, group, token, client::posted<>(io_, done));
  }
  void async_access(const GroupName& group, const auto& done) {
    client::access(library_, group, client::posted<GroupDefinition>(io_, done));
  }

 private:
  client::Client& library_;
  boost::asio::io_context& io_;
  const std::shared_ptr<boost::asio::io_context> loop_{&io_, [](boost::asio::io_context*) {}};
};

}  // namespace canopy::tools
