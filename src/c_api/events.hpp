// The events of the C++ API as C structs, which point into them.
#pragma once

#include <list>

#include "c_api/node_state.hpp"

namespace canopy::c_api {

class EventBatch final : public canopy_events {
 public:
  // Events without a C form are left out, so it may be empty.
  EventBatch(std::shared_ptr<NodeState> owner, const GroupName& group, std::vector<Event> events);
  EventBatch(std::shared_ptr<NodeState> owner, const GroupName& group, std::vector<Reply> replies);

  // The batch and the message of one of its events.
  static std::pair<EventBatch&, const Message*> origin_of(const canopy_event& event);

  // Sets the `count` of each message's event to what the function returns for that message.
  void number_messages(const auto& number_of) {
    for (std::size_t i = 0; i < messages_.size(); ++i)
      if (messages_[i] != nullptr) structs_[i].count = number_of(*messages_[i]);
  }

  const std::shared_ptr<NodeState> node;

 private:
  canopy_event& add(std::int32_t kind, const GroupName& group, const Payload& payload = {},
                    const Headers& headers = {});
  void add_event(const GroupName& group, const Event& event);
  const char* keep(std::string text) { return texts_.emplace_back(std::move(text)).c_str(); }
  const char* text_of(const GroupName& group);
  void finish();

  const std::vector<Event> events_ = {};
  const std::vector<Reply> replies_ = {};
  const GroupName* const subscribed_;  // The constructor's argument, which may not outlive it.
  std::vector<canopy_event> structs_;
  std::vector<const Message*> messages_;  // by struct
  std::vector<const canopy_event*> pointers_;
  std::list<std::vector<canopy_header>> headers_;
  std::list<std::string> texts_;
  const GroupName* latest_group_ = nullptr;
};

}  // namespace canopy::c_api
