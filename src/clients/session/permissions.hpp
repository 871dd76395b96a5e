// Decides what the client of a session may do, in every protocol. It applies the token's rights and
// protects the daemons' own groups; GroupAccess then applies the groups' access lists.
//
// The session enforces these rules. A protocol may ask first, to refuse early and with a reason:
// each require function throws InvalidRequest with status 403. Does no I/O; not thread-safe.
#pragma once

#include <canopy/access.hpp>
#include <canopy/subscription.hpp>

#include "clients/session/owed_replies.hpp"
#include "clients/session/tokens.hpp"

namespace canopy::clients {

struct Verb;

// HTTP includes WebSocket.
enum class ClientProtocol : std::uint8_t { http, control, nats };

// Whether no lesser right allows this action of the gateway.
bool is_admin_action(std::string_view action);

class Permissions {
 public:
  // The cluster's name must outlive this object.
  Permissions(const Client& client, ClientProtocol protocol, std::string_view cluster);

  const Client& client() const noexcept { return client_; }
  void set_client(const Client& client);

  // For the daemon as a whole.
  void require(Rights wanted) const;
  void require(Rights wanted, const GroupName& group, bool is_pattern = false) const;
  // A verb without a group ignores it.
  void require(const Verb& verb, const GroupName& group) const;
  // For the settings that `create` or `set-access` would give a group.
  void require_settings(const GroupName& group, const CreateOptions& settings) const;
  void require_gateway_action(std::string_view action) const;
  // Whether only the send or queue right may allow the action. Its queue must then pass
  // require_queue().
  bool is_limited_to_queues(std::string_view action) const;
  // The right covers only the gateway's default account and region.
  void require_queue(std::string_view action, std::string_view name,
                     bool is_in_default_place) const;

  bool may_publish(const GroupName& group) const;
  bool may_subscribe(const GroupName& group, const JoinOptions& options) const;
  void require_subscription(const GroupName& group, const JoinOptions& options) const;
  // Shared work goes to one subscriber instead of another: queue groups, anycasts and requests.
  bool may_take_work(const GroupName& group, bool is_pattern) const;

  void require_replying() const;
  // A NATS client replies by publishing, so `work` allows one message to each request's inbox.
  void note_request(const GroupName& group, std::string_view reply_subject);
  // Returns whether the message has used up such an allowance.
  bool note_publish(std::string_view subject) { return owed_.remove(subject); }

 private:
  std::string_view creator_of(const GroupName& group) const noexcept;
  bool is_reserved(const GroupName& group) const;
  bool may_maintain(const GroupName& group) const;
  bool is_own_inbox(const GroupName& group) const;
  Rights missing_right(const GroupName& group, const JoinOptions& options) const;
  [[noreturn]] void refuse(Rights wanted, const GroupName& group) const;

  Client client_;
  ClientProtocol protocol_;
  std::string_view cluster_;
  OwedReplies owed_;
};

}  // namespace canopy::clients
