#include "node/client/answers.hpp"

#include "base/error_text.hpp"
#include "base/for_each_name.hpp"
#include "overlay/peer/common/values.hpp"

namespace canopy::client {

// Copies the fields of `in` to the members of `out` that have the same names.
#define COPY(...) \
  { CANOPY_FOR_EACH_NAME(COPY_FIELD, __VA_ARGS__) }
#define COPY_FIELD(name) out.name = in.name()

namespace {

Key key_of(const std::string& bytes) { return node::to_key(control::id_of(bytes)); }

}  // namespace

error_code error_of(std::uint32_t error, std::uint32_t cause, std::string_view text) {
  return with_text(error == 0 ? errc::unreachable : static_cast<errc>(error),
                   static_cast<ErrorCause>(cause), text);
}

error_code error_of(const control::Failure& failure) {
  return error_of(failure.error(), failure.cause(), failure.text());
}

PeerInfo value_of(const control::Peer& in) {
  return {key_of(in.id()),
          in.name(),
          {in.addresses().begin(), in.addresses().end()},
          in.incarnation(),
          in.zone()};
}

MessageId value_of(const control::MessageId& in) { return node::to_message_id(from_proto(in)); }

GroupName value_of(const control::GroupName& in) { return {in.name(), in.creator()}; }

PublishResult value_of(const control::Published& in) {
  PublishResult out;
  if (in.has_id()) out.id = value_of(in.id());
  if (in.has_root()) out.root = value_of(in.root());
  COPY(epoch, position, persisted, duplicate, stored_in, no_subscribers);
  COPY(complete, unreachable_more, without_group, bypassed_root, out_of_reach);
  if (in.has_members()) out.members_reached = in.members();
  for (const control::Peer& peer : in.unreachable()) out.unreachable.push_back({value_of(peer)});
  return out;
}

Presence value_of(const control::Presence& in) {
  Presence out;
  COPY(members, complete, more_joined, more_left);
  for (const auto& member : in.joined()) out.joined.push_back({key_of(member.id()), member.name()});
  for (const auto& member : in.left()) out.left.push_back({key_of(member.id()), member.name()});
  return out;
}

#undef COPY
#undef COPY_FIELD

}  // namespace canopy::client
