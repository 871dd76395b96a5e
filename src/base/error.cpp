#include <string>

#include <canopy/error.hpp>

namespace canopy {

namespace {

const char* text_of(errc error) noexcept {
  switch (error) {
    case errc::not_active: return "this peer is not an active member of the ring yet";
    case errc::timed_out: return "timed out waiting for a response";
    case errc::shutting_down: return "this peer is shutting down";
    case errc::name_conflict: return "another group has the same id: choose another name";
    case errc::no_such_group:
      return "no such group: nobody has created or joined it, or it was deleted";
    case errc::no_member: return "no member of the group took the message";
    case errc::too_large:
      return "the message is too large: its payload exceeds --limit-payload, or it has more "
             "than 64 headers, or 64 KiB of them";
    case errc::queue_full: return "an internal queue is full: try again later";
    case errc::not_joined: return "this peer is not a member of the group";
    case errc::bad_name: return "a name must be 1 to 255 bytes of printable text";
    case errc::unreachable: return "the peer cannot be reached";
    case errc::protocol: return "the other side sent a malformed message";
    case errc::wrong_cluster: return "the other side belongs to another cluster";
    case errc::version: return "the other side uses an incompatible protocol version";
    case errc::limit: return "a configured limit is reached";
    case errc::denied:
      return "access denied: the group's access list does not allow this peer or token: give an "
             "authorised token (canopy: --token-file or CANOPY_TOKEN)";
    case errc::cancelled: return "cancelled";
    case errc::lost_root: return "the group's root became unreachable before it acknowledged";
    case errc::busy: return "the same operation is already in progress: wait for it to finish";
    case errc::unsupported: return "the group's mode does not support this operation";
    case errc::mode_conflict: return "the group already exists in another mode";
    case errc::not_awaited: return "the sender is no longer waiting for a reply";
    case errc::lost_member:
      return "the responder became unreachable before it replied, and no other took the request: "
             "try again";
    case errc::conflict:
      return "a concurrent change was made: check the current state and try again";
    case errc::unconfirmed:
      return "the change was applied, but not all replicas confirmed it: it may be lost if the "
             "root fails now";
    case errc::chain_broken: return "not sent, because an earlier message in its chain failed";
    case errc::no_storage:
      return "the durable group's storage is missing, unreachable or full: it needs a running "
             "canopyd with --gateway, and with --data or --storage";
    case errc::bad_position:
      return "the position is beyond the group's last message, or belongs to a deleted group";
    case errc::no_such_queue: return "no such queue: create it first";
    case errc::no_such_bridge: return "the queue has no bridge to this group";
    case errc::unavailable:
      return "the queues are temporarily unavailable (see the gateway's /health): try again later";
  }
  return "unknown error";
}

class Category final : public boost::system::error_category {
 public:
  const char* name() const noexcept override { return "canopy"; }
  std::string message(int value) const override { return text_of(static_cast<errc>(value)); }
};

}  // namespace

const boost::system::error_category& error_category() noexcept {
  static const Category category;
  return category;
}

boost::system::error_code make_error_code(errc error) noexcept {
  return {static_cast<int>(error), error_category()};
}

}  // namespace canopy
