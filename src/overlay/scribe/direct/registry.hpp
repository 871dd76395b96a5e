// A root's side of direct paths: lists them for the tree, and has them ended before a change of the
// group that their publishers would bypass. Not thread-safe.
#pragma once

#include <list>
#include <map>

#include "overlay/scribe/direct/post.hpp"
#include "overlay/scribe/direct/receiving.hpp"
#include "overlay/scribe/flow/flow_control.hpp"
#include "overlay/scribe/root/roots.hpp"

namespace canopy::scribe::direct {

// The last messages of the groups whose root this node is.
class RootsLast {
 public:
  // LastMessages describes these two.
  virtual void deposit(const Group& group, std::uint64_t epoch, wire::LastReply message) = 0;
  virtual void doubt(const Group& group, const Id& id, std::uint64_t epoch) = 0;

 protected:
  ~RootsLast() = default;
};

class Registry {
 public:
  Registry(const Node& node, const FlowControl& flow, Roots& roots, RootsLast& last,
           Receiving& receiving)
      : node_(node),
        core_(node.core),
        flow_(flow),
        roots_(roots),
        last_(last),
        receiving_(receiving) {}

  // In all of these, this node is the group's root.
  void on_call(Group& group, const wire::DirectCall& call);
  // Starts to watch the paths that this node had heard of before it became the root.
  void take_over(const Group& group, const Id& id);
  // A crowded root calls this for each publish, to invite new publishers to send directly.
  void invite(const Group& group, const wire::Publish& publish);
  // Routes the change again once no publisher can bypass it.
  void postpone(const Group& group, const Id& id, const wire::RoutedBody& change);

  // Returns whether this node is the root of the path's group, and lists the path.
  bool on_beat(const wire::PathRef& path);
  void unreachable(PeerRef peer);
  void peer_failed(PeerRef peer);
  // Returns whether there is more to review.
  bool review();

 private:
  struct Listed {
    enum class State : std::uint8_t {
      open,
      recalled,  // The publisher is being asked to end the path.
      failed,    // The publisher seems to have failed. The path expires soon, unless a beat comes.
    };
    Id group;
    wire::PathRef path;
    unsigned quiet_reviews = 0;  // The reviews since the publisher's latest beat.
    unsigned heard_reviews = 0;  // The reviews since it was last overdue.
    State state = State::open;
  };
  // A creation or change of a group that postpone() holds.
  struct Change {
    Id group;
    MonoTime since;
    wire::RoutedBody body;
  };

  Group* group_of(const Listed& listed);
  std::uint64_t epoch_of(const Id& id) const { return roots_.record(id)->state.epoch; }
  bool may_list(const Group& group, const wire::DirectCall& call) const;
  bool suits_path(const Group& group, const wire::DirectCall& call) const;
  void on_ask(Group& group, const wire::DirectCall& call);
  void on_withdraw(Group& group, const wire::DirectCall& call);
  void deposit(const Group& group, const wire::DirectCall& call);
  void on_complaint(const wire::DirectCall& call);
  void recall(const Id& id, const wire::PathRef& path);
  void unlist(Group& group, const Id& id, const wire::PathRef& path);
  void expire(Group& group, const Id& id, wire::PathRef path);
  bool review(Listed& listed);
  void release_changes();

  const Node& node_;
  Environment& core_;
  const FlowControl& flow_;
  Roots& roots_;
  RootsLast& last_;
  Receiving& receiving_;
  std::map<std::uint64_t, Listed> listed_;  // By key_of().
  std::list<Change> changes_;
  unsigned reviews_ = 0;
};

}  // namespace canopy::scribe::direct
