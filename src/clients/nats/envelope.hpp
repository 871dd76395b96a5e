// Carries a NATS message's reply subject and header block in a Canopy message. Pure functions.
//
// The fields of the block become ordinary headers. If they would not give the same block again, as
// with a status line or unusual spacing, the block travels in a further header. A block that is too
// large for that precedes the payload. docs/reference/clients.md lists these headers.
#pragma once

#include <string>
#include <string_view>

#include <canopy/message.hpp>

namespace canopy::clients::nats {

struct Envelope {
  std::string_view reply = {};
  std::string_view sender = {};  // names a connection that has subscribed to its own message
  std::string_view header_block = {};
  std::string_view payload = {};

  friend bool operator==(const Envelope&, const Envelope&) = default;
};

// Fills `headers` and returns the Canopy payload. The header block must be followed directly by the
// payload in memory, as it is in a command.
std::string_view pack(const Envelope& envelope, Headers& headers);

// Accepts the headers of any publisher, and leaves out those that NATS cannot represent. The result
// points into the arguments.
Envelope unpack(const Headers& headers, std::string_view payload, std::string& block_storage);

// The publish id that the header Nats-Msg-Id gives; empty if there is none.
std::string publish_id(const Headers& headers);

// Translate between the status of a Canopy reply and the error headers of NATS's services API.
void add_service_status(std::uint32_t status, Headers& headers);
std::uint32_t service_status(const Headers& headers);

// Appends MSG or HMSG up to where the payload begins. `address` is "SUBJECT SID ".
void append_message_head(std::string& out, std::string_view address, const Envelope& envelope);

}  // namespace canopy::clients::nats
