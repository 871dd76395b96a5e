// The publisher's side of a directory (directory.hpp), for messages that do not go into the
// patterns' own trees. No I/O. Not thread-safe.
//
// Before a node first publishes to a group, it announces the name to the directory's subscribers,
// and waits until those with a matching pattern have joined. It caches the result. A new pattern
// invalidates the cached groups that it matches, so their next message is announced again.
//
// An unanswered announcement does not block publishing beyond its timeout. Groups in use are
// announced again in the background, with the times of their messages, so a subscriber that was
// not reached joins late and knows that it has missed something.
#pragma once

#include <deque>
#include <map>
#include <set>

#include "overlay/interest/directory/directory.hpp"
#include "overlay/scribe/common/deadline_set.hpp"
#include "overlay/scribe/common/id_map.hpp"
#include "overlay/scribe/scribe.hpp"

namespace canopy::interest {

class Announcer {
 public:
  Announcer(const scribe::Config& config, scribe::Scribe& scribe, wire::Env& env, Scope scope);

  // Directories documents these functions.
  bool ready_to_publish(const Id& group, const wire::GroupName& name);
  void published_at_root(const Id& group, const wire::GroupName& name);
  void announce_again(const Id& id, bool was_redefined);
  bool on_multicast(const wire::Multicast& message);
  void on_lost(const Id& group);
  void on_detached(const Id& group);
  void tick();

  std::uint64_t requests() const noexcept { return requests_; }
  std::uint64_t timeouts() const noexcept { return timeouts_; }

 private:
  // This node's membership in the group that carries a directory's new patterns.
  enum class Watch { none, joining, joined };

  struct Directory {
    Id id;  // This is the id of `publishers`.
    wire::GroupName publishers;
    wire::GroupName subscribers;
    Watch watch = Watch::none;
    MonoTime watch_deadline{};  // The first announcement waits until then for the watch to begin.
    MonoTime used_at{};
    // The directory is known to have no subscribers, so new groups need not wait.
    bool no_subscribers = false;
    std::uint64_t generation = 0;  // This counts the events that may have added a subscriber.
    std::set<Id> groups;
    std::deque<Id> waiting;  // The publishes of these groups wait for an announcement to be sent.
    std::vector<Id> to_refresh;
    std::size_t load = 0;  // This measures its unanswered requests, and is limited by load_max.
  };

  struct Group {
    std::string name;
    Directory* directory = nullptr;
    MonoTime valid_until{};
    std::optional<MonoTime> waiting_since;
    // The answer to this request ends the wait. It is 0 until the request is sent.
    std::uint64_t request = 0;
    std::optional<Interval> sent;
    MonoTime used_at = MonoTime::min();
  };

  struct Request {
    std::uint64_t number = 0;
    std::uint64_t generation = 0;
    MonoTime sent_at{};
    std::vector<Id> groups = {};
  };

  Group& add_group(const Id& id, const wire::GroupName& name);
  bool is_in_use(const Group& group) const;
  void enqueue(const Id& id, Group& group);
  void release(const Id& id, Group& group, MonoTime announced_at);
  void watch(Directory& directory);
  void resynchronize(Directory& directory);
  void announce(Directory& directory);
  void send(Directory& directory, std::vector<Id> groups);
  void on_answer(Directory& directory, const Request& request,
                 const scribe::RequestOutcome& outcome);
  void sweep(bool evict);
  void schedule(const Directory& directory, MonoTime time);

  const Timing timing_;
  const Scope scope_;
  scribe::Scribe& scribe_;
  wire::Env& env_;
  std::map<Id, Directory> directories_;
  scribe::IdMap<Group> groups_;
  scribe::DeadlineSet<Id> due_;  // These directories have something to announce.
  MonoTime sweep_at_ = never;
  std::size_t evict_at_;  // Groups are evicted when there are this many.
  std::size_t watches_ = 0;
  std::uint64_t requests_ = 0;
  std::uint64_t timeouts_ = 0;
};

}  // namespace canopy::interest
