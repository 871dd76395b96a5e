// The topics of one partition in memory. The store is the authority: a topic is loaded when a
// request or a scan finds its hidden queue, and discarded after any storage error. That a topic is
// missing is never cached, because topics can move between partitions.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "storage/topic/delivery/active_topic.hpp"

namespace canopy::topic {

class Registry {
 public:
  // A null pointer means that there is no such hidden queue.
  using Opened = boost::system::result<ActiveTopic*, queue::Error>;
  using OnOpened = std::function<void(const Opened&)>;

  explicit Registry(Context& context) : context_(context) {}

  // Calls `done` at once if the topic is loaded.
  void open(const TopicName& name, bool create, OnOpened done);
  // Deletes the topic after its current jobs. Other requests for it wait.
  void remove(ActiveTopic& topic, Task done);

  // Visits the loaded topics in the order of their ARNs, until `visit` returns false.
  void for_each(const std::string& first_arn, const std::function<bool(ActiveTopic&)>& visit) const;

  // Called when a storage error has discarded a topic.
  Task on_discard;

 private:
  struct Waiter {
    bool create;
    OnOpened done;
  };
  struct Entry {
    std::unique_ptr<ActiveTopic> topic;
    bool ready = false;
    std::vector<Waiter> waiting;
  };

  void load(Entry& entry, bool create);
  void discard(const TopicName& name, const queue::Error& error);

  Context& context_;
  std::map<std::string, Entry> entries_;  // by ARN
  std::set<std::string> unsettled_;       // discarded topics, whose last write may be under way
};

}  // namespace canopy::topic
