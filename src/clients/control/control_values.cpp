#include "clients/control/control_values.hpp"

#include <memory>

#include "base/for_each_name.hpp"
#include "overlay/peer/common/shared_content.hpp"
#include "overlay/peer/common/values.hpp"
#include "overlay/wire/control_requests.hpp"

// Copies members of `source` to the fields of `out` that have the same names.
#define COPY(source, ...)                          \
  {                                                \
    const auto& from = (source);                   \
    CANOPY_FOR_EACH_NAME(COPY_MEMBER, __VA_ARGS__) \
  }
#define COPY_MEMBER(name) out.set_##name(from.name)

namespace canopy::node {

namespace {

std::string to_answer(const Key& key) { return control::to_proto(to_id(key)); }

control::MessageId to_answer(const MessageId& id) {
  return control::to_proto(wire::MessageId{to_id(id.publisher), id.incarnation, id.sequence});
}

control::Peer to_answer(const PeerInfo& peer) {
  control::Peer out;
  out.set_id(to_answer(peer.id));
  out.set_name(peer.name);
  for (const std::string& address : peer.addresses) out.add_addresses(address);
  COPY(peer, incarnation, zone);
  return out;
}

control::MemberName to_answer(const MemberName& member) {
  control::MemberName out;
  out.set_id(to_answer(member.id));
  out.set_name(member.name);
  return out;
}

template <class T>
control::AnswerEnvelope with_content(T answer, const wire::Headers& headers,
                                     const Payload& payload) {
  auto body = content_of(headers, payload, payload.size());
  if (!body) return control::make_answer(node::to_answer(body.error()));
  return control::make_answer(std::move(answer), std::move(*body));
}

}  // namespace

control::Greeting to_answer(const NodeStatus& status) {
  control::Greeting out;
  out.set_protocol(wire::protocol_version);
  *out.mutable_self() = to_answer(status.self);
  out.set_cluster(status.cluster);
  out.set_state(static_cast<std::uint32_t>(status.state));
  out.set_has_majority(!status.rights_may_be_stale);
  return out;
}

control::Published to_answer(const PublishResult& result) {
  control::Published out;
  *out.mutable_id() = to_answer(result.id);
  if (result.root) *out.mutable_root() = to_answer(*result.root);
  COPY(result, epoch, position, persisted, duplicate, stored_in, no_subscribers);
  COPY(result, without_group, bypassed_root, out_of_reach);
  if (result.members_reached) out.set_members(*result.members_reached);
  out.set_complete(result.complete);
  for (const UnreachableSubtree& subtree : result.unreachable)
    *out.add_unreachable() = to_answer(subtree.peer);
  out.set_unreachable_more(result.unreachable_more);
  return out;
}

control::AnswerEnvelope to_answer(const Message& message) {
  control::Message out;
  *out.mutable_id() = to_answer(message.id);
  COPY(message, epoch, position, anycast, last, stored_at_ms);
  if (message.request) out.set_reply_within_ms(control::to_ms(message.request->within));
  return with_content(std::move(out), message.headers, message.payload);
}

control::AnswerEnvelope to_answer(const Message& run, std::uint32_t count) {
  control::MessageBatch out;
  *out.mutable_id() = to_answer(run.id);
  COPY(run, epoch, position, stored_at_ms, last);
  out.set_count(count);
  const std::string_view bytes = run.payload.view();
  Buffer batch(std::shared_ptr<const char[]>(run.payload.owner(), bytes.data()), 0, bytes.size());
  return control::make_answer(std::move(out), std::move(batch));
}

control::Presence to_answer(const Presence& presence) {
  control::Presence out;
  COPY(presence, members, complete);
  for (const auto& item : presence.joined) *out.add_joined() = to_answer(item);
  for (const auto& item : presence.left) *out.add_left() = to_answer(item);
  COPY(presence, more_joined, more_left);
  return out;
}

control::RequestEnded to_answer(const RequestEnded& ended) {
  control::RequestEnded out;
  *out.mutable_id() = to_answer(ended.id);
  out.set_error(static_cast<std::uint32_t>(ended.reason.value()));
  out.set_text(ended.reason.message());
  return out;
}

control::Gap to_answer(const Gap& gap) {
  control::Gap out;
  COPY(gap, epoch, first, last);
  out.set_cause(static_cast<std::uint32_t>(gap.cause));
  return out;
}

control::Lost to_answer(const Lost& lost) {
  control::Lost out;
  COPY(lost, count, on_the_way);
  out.set_cause(static_cast<std::uint32_t>(lost.cause));
  return out;
}

control::Failure to_answer(const boost::system::error_code& error) {
  control::Failure out = failure_answer(static_cast<errc>(error.value()), error.message());
  out.set_cause(static_cast<std::uint32_t>(error_cause(error)));
  return out;
}

control::Failure failure_answer(errc error, std::string text) {
  control::Failure out;
  out.set_error(static_cast<std::uint16_t>(error));
  out.set_text(std::move(text));
  return out;
}

std::vector<control::AnswerEnvelope> to_answers(const RequestResult& result,
                                                const boost::system::error_code& error) {
  std::vector<control::AnswerEnvelope> answers;
  for (const Reply& reply : result.replies) {
    control::Replied part;
    *part.mutable_id() = to_answer(result.id);
    *part.mutable_peer() = to_answer(reply.peer);
    part.set_status(reply.status);
    answers.push_back(with_content(std::move(part), reply.headers, reply.payload));
  }
  control::Replied end;
  *end.mutable_id() = to_answer(result.id);
  if (result.members) end.set_members(*result.members);
  end.set_complete(result.complete);
  end.set_declined(result.declined);
  end.set_dropped(result.dropped);
  if (error) {
    end.set_error(static_cast<std::uint16_t>(error.value()));
    end.set_text(error.message());
    end.set_cause(static_cast<std::uint32_t>(error_cause(error)));
  }
  answers.push_back(with_content(std::move(end), {}, {}));
  return answers;
}

}  // namespace canopy::node

#undef COPY
#undef COPY_MEMBER
