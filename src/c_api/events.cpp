#include "c_api/events.hpp"

#include "base/text/loss_cause.hpp"

namespace canopy::c_api {

EventBatch::EventBatch(std::shared_ptr<NodeState> owner, const GroupName& group,
                       std::vector<Event> events)
    : canopy_events(), node(std::move(owner)), events_(std::move(events)), subscribed_(&group) {
  structs_.reserve(events_.size());
  messages_.reserve(events_.size());
  for (const Event& event : events_) add_event(group, event);
  finish();
}

EventBatch::EventBatch(std::shared_ptr<NodeState> owner, const GroupName& group,
                       std::vector<Reply> replies)
    : canopy_events(), node(std::move(owner)), replies_(std::move(replies)), subscribed_(&group) {
  for (const Reply& reply : replies_) {
    canopy_event& added = add(CANOPY_EVENT_REPLY, group, reply.payload, reply.headers);
    added.code = reply.status;
    added.text = reply.peer.name.c_str();
  }
  finish();
}

// A message lives as long as the batch, so its name needs no copy.
const char* EventBatch::text_of(const GroupName& group) {
  const bool is_plain = group.creator == node->cluster && !group.name.contains('@');
  return is_plain && &group != subscribed_ ? group.name.c_str()
                                           : keep(group.to_string(node->cluster));
}

canopy_event& EventBatch::add(std::int32_t kind, const GroupName& group, const Payload& payload,
                              const Headers& headers) {
  canopy_event added{};
  added.kind = kind;
  const bool is_repeated = latest_group_ != nullptr && *latest_group_ == group;
  added.group = is_repeated ? structs_.back().group : text_of(group);
  latest_group_ = &group;
  added.data = payload.empty() ? "" : payload.view().data();
  added.size = payload.size();
  added.text = "";
  added.internal = this;
  if (!headers.empty()) {
    auto& list = headers_.emplace_back();
    for (const auto& [name, value] : headers)
      list.push_back({name.c_str(), name.size(), value.c_str(), value.size()});
    added.headers = list.data();
    added.header_count = list.size();
  }
  messages_.push_back(nullptr);
  return structs_.emplace_back(added);
}

void EventBatch::add_event(const GroupName& group, const Event& event) {
  const auto advice = [this] { return Payload(node, node->dialability->advice()); };
  if (const auto* message = std::get_if<Message>(&event)) {
    canopy_event& added =
        add(CANOPY_EVENT_MESSAGE, message->group, message->payload, message->headers);
    added.flags = (message->request ? CANOPY_FLAG_REQUEST : 0) |
                  (message->last ? CANOPY_FLAG_LAST : 0) |
                  (message->anycast ? CANOPY_FLAG_TO_ONE : 0) |
                  (message->is_removal() ? CANOPY_FLAG_REMOVAL : 0);
    added.epoch = message->epoch;
    added.position = message->position;
    added.stored_at_ms = message->stored_at_ms;
    added.incarnation = message->id.incarnation;
    added.sequence = message->id.sequence;
    std::ranges::copy(message->id.publisher.bytes, std::begin(added.publisher));
    messages_.back() = message;
  } else if (const auto* gap = std::get_if<Gap>(&event)) {
    canopy_event& added = add(CANOPY_EVENT_LOST, group, advice());
    added.epoch = gap->epoch;
    added.position = gap->first;
    added.count = gap->last == 0 ? 0 : gap->last - gap->first + 1;
    added.text = cause_name(gap->cause);
  } else if (const auto* lost = std::get_if<Lost>(&event)) {
    canopy_event& added = add(CANOPY_EVENT_LOST, group, advice());
    added.count = lost->count;
    added.text = cause_name(lost->cause);
  } else if (const auto* presence = std::get_if<Presence>(&event)) {
    add(CANOPY_EVENT_PRESENCE, group).count = presence->members;
  } else if (const auto* detached = std::get_if<Detached>(&event)) {
    canopy_event& added = add(CANOPY_EVENT_END, group);
    added.code = detached->reason.value();
    if (detached->reason) added.text = keep(detached->reason.message());
  } else if (std::holds_alternative<NoLast>(event)) {
    add(CANOPY_EVENT_NO_LAST, group);
  } else if (const auto* sync = std::get_if<Sync>(&event)) {
    canopy_event& added = add(CANOPY_EVENT_SYNC, group);
    added.code = std::to_underlying(sync->state);
    added.text = to_string(sync->state);
  }
}

void EventBatch::finish() {
  pointers_.reserve(structs_.size());
  for (const canopy_event& event : structs_) pointers_.push_back(&event);
  count = pointers_.size();
  items = pointers_.data();
}

std::pair<EventBatch&, const Message*> EventBatch::origin_of(const canopy_event& event) {
  auto& batch = *static_cast<EventBatch*>(required(event.internal, "the event's batch"));
  const std::less<> precedes;
  if (precedes(&event, batch.structs_.data()) || precedes(&batch.structs_.back(), &event))
    throw CallError(CANOPY_INVALID, "pass the event of canopy_receive() itself, not a copy");
  return {batch, batch.messages_[&event - batch.structs_.data()]};
}

}  // namespace canopy::c_api

void canopy_events_free(canopy_events* events) {
  canopy::c_api::free_handle(static_cast<canopy::c_api::EventBatch*>(events));
}
