// Reads what a client asks for. Query parameters and the fields of WebSocket commands have the same
// names and rules. All functions throw InvalidRequest.
#pragma once

#include <string>
#include <vector>

#include <canopy/publish.hpp>
#include <canopy/request.hpp>
#include <canopy/subscription.hpp>

#include "base/peer.hpp"
#include "clients/session/session.hpp"

namespace canopy::clients::web {

inline constexpr std::size_t batch_messages_max = 1000;

struct PublishCommand {
  GroupName group;
  PublishOptions options;
  bool to_one = false;
  bool allow_empty = false;
  std::vector<Content> messages;
  bool batch = false;  // the result is a list
  bool quiet = false;  // only failures need a description
};

GroupName read_group_name(std::string_view text);
std::string read_group_token(Fields& fields);

// Checks the limits of a message. `what` names it in errors.
Content checked_content(Headers headers, std::string_view payload, std::size_t payload_bytes_max,
                        std::string_view what);
// Reads "headers" and the payload, unless that is given as `raw_payload`.
Content read_content(Fields& fields, std::size_t payload_bytes_max,
                     std::optional<std::string_view> raw_payload = {});
std::vector<Content> read_batch(json::value& messages, std::size_t payload_bytes_max);

// Reads everything but the messages.
PublishCommand read_publish(std::string_view group, Fields& fields);
RequestOptions read_request_options(Fields& fields);
// JoinOptions::pattern is set only if the name has a wildcard.
// A subscriber that takes jobs is refused unless it `confirms` them, or has `at_most_once`.
JoinOptions read_join_options(const GroupName& group, Fields& fields, const Endpoint& address,
                              bool confirms);

}  // namespace canopy::clients::web
