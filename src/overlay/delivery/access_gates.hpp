// Holds a publisher's copies for queue members until the access list of their group says who may
// get them. There is one gate for each name, which keeps its messages in order. No I/O.
#pragma once

#include "overlay/delivery/dispatcher.hpp"

namespace canopy::delivery {

class AccessGates {
 public:
  using Indices = std::vector<std::uint32_t>;
  using OnDispatched = std::function<void(const channel::PendingBatch&)>;

  AccessGates(const interest::Host& host, const interest::Index& index, Dispatcher& dispatcher,
              std::vector<channel::PendingBatch*>& touched, OnDispatched on_dispatched,
              const std::function<void()>& after_completion)
      : host_(host),
        index_(index),
        dispatcher_(dispatcher),
        touched_(touched),
        on_dispatched_(std::move(on_dispatched)),
        after_completion_(after_completion) {}

  // Both finish one copy of each item. `name` is the name of the items, or of a log that has stored
  // them. hold() always fetches the list. pass() is for messages that their root has accepted, and
  // fetches the list only if it may have changed.
  void hold(const wire::GroupName& name, channel::PendingBatch& pending, const Indices& items);
  void pass(const wire::GroupName& name, channel::PendingBatch& pending, const Indices& items,
            bool is_created);
  bool holds(const wire::GroupName& name) const {
    const auto gate = gates_.find({name.creator, name.name});
    return gate != gates_.end() && !gate->second.waiting.empty();
  }
  // Returns when it is due again.
  MonoTime tick(MonoTime now);

 private:
  struct Gate {
    std::deque<std::pair<channel::PendingBatch*, Indices>> waiting;
    bool looking = false;      // The list is being fetched.
    MonoTime open_until = {};  // Until then, pass() may assume that anybody may join the group.
  };

  void dispatch(const wire::GroupName& name, channel::PendingBatch& pending, std::uint32_t item,
                const wire::AccessRef& list);
  void look(const wire::GroupName& name);

  const interest::Host& host_;
  const interest::Index& index_;
  Dispatcher& dispatcher_;
  std::vector<channel::PendingBatch*>& touched_;
  const OnDispatched on_dispatched_;
  const std::function<void()>& after_completion_;
  std::map<std::pair<std::string, std::string>, Gate> gates_;
  MonoTime sweep_at_ = never;
  interest::Matches matches_;
};

}  // namespace canopy::delivery
