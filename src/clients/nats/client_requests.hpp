// Answers one NATS client's requests: with a log's acknowledgement, with "no responders", or with
// the reply of one of Canopy's own responders. Used on the node's executor only.
#pragma once

#include "clients/nats/client_state.hpp"
#include "clients/nats/offered_requests.hpp"

namespace canopy::clients::nats {

class ClientRequests {
 public:
  // A publish with a reply subject.
  struct Request {
    GroupName subject;
    std::string reply;
    std::optional<Content> content = {};  // if the group may have native responders
  };

  explicit ClientRequests(ClientState& client) : client_(client), context_(client.context) {}

  bool is_full() const { return offered_.is_full(); }
  // As in PublishBatcher::Owner.
  void on_outcome(std::string_view subject, Content content, error_code error,
                  const PublishResult& result);
  void finish_request(Request& request, error_code error, const PublishResult& result);
  void answer_request(Request& request, error_code error, const PublishResult& result);
  void cancel_abandoned();

 private:
  void offer_to_native_responders(Request& request, bool is_stored);
  void answer(const std::string& reply, Content content);

  ClientState& client_;
  Context& context_;
  OfferedRequests offered_;
};

}  // namespace canopy::clients::nats
