// Gives the messages that a root has accepted their verdict, once the group's access list says who
// may get them, and sends their copies to queue members. There is one gate for each name. No I/O.
#pragma once

#include "overlay/delivery/dispatcher.hpp"

namespace canopy::delivery {

class AccessGates {
 public:
  using Indices = std::vector<std::uint32_t>;
  using OnDispatched = std::function<void(const wire::GroupName&, const channel::PendingBatch&)>;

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
  // fetches the list only if it may have changed. `is_created` says that the name had a definition.
  void hold(const wire::GroupName& name, channel::PendingBatch& pending, const Indices& items,
            bool is_created);
  void pass(const wire::GroupName& name, channel::PendingBatch& pending, const Indices& items,
            bool is_created);
  bool holds(const wire::GroupName& name) const {
    const auto gate = gates_.find({name.creator, name.name});
    return gate != gates_.end() && !gate->second.waiting.empty();
  }
  // Returns when it is due again.
  MonoTime tick(MonoTime now);

 private:
  using ClearanceRef = std::shared_ptr<const channel::PendingBatch::Clearance>;
  struct Waiting {
    channel::PendingBatch* pending = nullptr;
    Indices items;
    bool is_created = false;
  };
  struct Gate {
    std::deque<Waiting> waiting;
    bool looking = false;      // The list is being fetched, or the name is in `unasked_`.
    MonoTime open_until = {};  // Until then, pass() may assume that anybody may join the group.
    ClearanceRef clearance;    // This is the result of the latest fetch.
  };

  void dispatch(const wire::GroupName& name, channel::PendingBatch& pending, const Indices& items,
                const ClearanceRef& clearance);
  void look(const wire::GroupName& name);
  void ask_roots();
  void on_answer(const wire::GroupName& name, std::size_t count, MonoTime asked_at,
                 boost::system::error_code error, const wire::GroupState& state);
  bool is_usable_without_group(const wire::GroupName& name, bool was_created) const;
  bool may_publish(const channel::PendingBatch& pending, const wire::AccessRef& list) const;

  const interest::Host& host_;
  const interest::Index& index_;
  Dispatcher& dispatcher_;
  std::vector<channel::PendingBatch*>& touched_;
  const OnDispatched on_dispatched_;
  const std::function<void()>& after_completion_;
  std::map<std::pair<std::string, std::string>, Gate> gates_;
  std::deque<wire::GroupName> unasked_;  // These names wait until fewer fetches are under way.
  std::size_t looks_ = 0;
  MonoTime sweep_at_ = never;
  interest::Matches matches_;
};

}  // namespace canopy::delivery
