// What the table of links keeps with each of them.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include <boost/system/error_code.hpp>

#include "base/peer.hpp"
#include "base/time.hpp"
#include "node/links/fragments.hpp"
#include "overlay/wire/group_dictionary.hpp"
#include "overlay/wire/hello.hpp"
#include "overlay/wire/message.hpp"

namespace canopy::net {

class Link;
struct PeerEntry;

// The end of a seed's dial: the peer found there, or an error with its text.
using SeedDone =
    std::function<void(boost::system::error_code error, PeerRef peer, std::string_view text)>;

// A dial to whichever peer is at an address.
struct AddressDial {
  SeedDone done = {};
  // Receives the other side's refusal, just before `done` reports it as an error.
  std::function<void(const wire::HelloReject&)> refused = {};
  wire::Check check = wire::Check::none;  // a check always ends in a refusal
  std::string callee = {};                // if set, only the peer with this name is accepted
  // If set, it is called instead of LinkEvents::screen().
  std::function<std::optional<wire::HelloReject>(const wire::Hello&)> screen = {};
};

struct LinkUse {
  PeerEntry* entry = nullptr;  // while dialling: the peer wanted; then the one at the other end
  PeerRef peer;                // the descriptor that the Hello gave
  AddressDial request;         // the link is dialled to whoever is there
  PeerEntry* challenged = nullptr;  // waits until this peer answers or does not
  bool handshake_counted = false;
  bool wants_settings = false;
  bool given_up = false;          // for want of progress
  bool is_renewed = false;        // This side has closed it to make the peer prove itself again.
  std::weak_ptr<Link> successor;  // waits with reading until this link has been read to its end
  Fragmenter large_frame;
  std::uint64_t bytes_sent = 0;
  std::optional<std::uint64_t> bytes_before;  // on earlier links; see Links::progress()
  wire::SendDictionary send_groups;
  wire::ReceiveDictionary receive_groups;
  MonoTime established_at{};
  MonoTime last_used{};
  MonoTime redial_at{};  // no replacement is dialled before
};

}  // namespace canopy::net
