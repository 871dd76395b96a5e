// Scribe on one node: groups as multicast trees grown from the routes of JOINs.
//
// Castro, Druschel, Kermarrec, Rowstron (JSAC 2002), with heartbeats per
// neighbour, root state replicated on the k closest peers, and joins that
// complete only when the member is in the tree. Modes best-effort and ordered.
// Sans-I/O; driven through pastry's upcalls, receive and tick. Not thread-safe.
// Completions are called on the overlay's thread, never from within the call
// that started the operation, exactly once; errors are canopy::errc.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include <boost/system/error_code.hpp>

#include "overlay/pastry/application.hpp"
#include "overlay/pastry/pastry.hpp"
#include "overlay/scribe/common/access_control.hpp"
#include "overlay/scribe/common/config.hpp"
#include "overlay/scribe/common/counters.hpp"
#include "overlay/scribe/common/events.hpp"
#include "overlay/scribe/common/group_name.hpp"
#include "overlay/scribe/common/operations.hpp"
#include "overlay/scribe/state/order_history.hpp"
#include "overlay/wire/env.hpp"

namespace canopy::scribe {

class Crowding;
namespace recovery {
struct Fetch;
}

// This node's place in one group's tree.
struct GroupView {
  Id group;
  wire::GroupName name;
  bool member = false;
  bool root = false;
  bool attached = false;  // root, or acknowledged by a parent
  PeerRef parent;
  wire::Peers root_path;  // from the root down to the parent
  wire::Peers children;   // in the order of their adoption
  bool ordered = false;
  wire::Position position;  // ordered: up to here this node has everything
  wire::AccessRef access;   // as far as this node knows; null: everybody may everything
  MemberCount below;        // members in its subtree, itself included
  wire::Position last;      // the stamp of the latest message that is here; none if there is none
  bool keeps_history = false;  // as a former root, which needs no member or child for that
};

class Scribe final : public pastry::Application {
 public:
  // Config, Pastry, Env and Events must outlive it.
  Scribe(const Config& config, pastry::Pastry& pastry, wire::Env& env, Events& events);
  ~Scribe();
  Scribe(const Scribe&) = delete;
  Scribe& operator=(const Scribe&) = delete;

  void create(const wire::GroupName& name, wire::GroupMode mode, Completion done);
  // With an access list (null: everybody may everything). Keys are those of tokens,
  // here and below: shown where a list asks for one.
  void create(const wire::GroupName& name, wire::GroupMode mode, wire::AccessRef access,
              const TokenKey& key, CreateCompletion done, bool ignore_subscribers = false,
              const LogDefinition& log = {});
  // Done when this node is in the tree: a publish made from then on reaches it.
  void join(const wire::GroupName& name, Completion done, const TokenKey& key = nullptr);
  void leave(const Id& group);
  // ack none: done when the message has left this node. ack root: when the
  // root has sent it to its children. ack members: when all have answered, or
  // the terms' time is over. Returns the id of the last message; zero if `done` is told a refusal.
  wire::MessageId publish(const wire::GroupName& name, wire::AckMode ack, Buffer body,
                          PublishCompletion done, const PublishTerms& terms = {});
  // Returns the last of `count` consecutive ids, for messages that have no group.
  wire::MessageId reserve_ids(std::uint32_t count);
  bool is_broken(std::uint64_t chain) const;
  // See OutageMemory.
  bool is_peer_missing();
  bool was_used_unlisted(const wire::GroupName& name) const;
  // The names of the next publishes, in their order. It is only a hint for the processor's cache.
  void prefetch_publishes(std::span<const std::string_view, 4> names);
  // A publish of this chain has failed before it came here.
  void break_chain(std::uint64_t chain);
  // See Events::defers_ack().
  void acknowledge(const wire::MessageId& message);
  // PublishTerms::may_leave would now agree.
  void resume_publishing(const Id& group);
  // Makes this node the holder of a stored batch (state/kept_bodies.hpp), if it has room.
  bool keep_body(const Id& group, const wire::MessageId& last, Buffer body, std::uint32_t count);
  // The first message's id; zero if it cannot be sent, which `done` is told.
  wire::MessageId anycast(const wire::GroupName& name, Buffer body, AnycastCompletion done,
                          const AnycastTerms& terms = {});
  // Events::anycast_room may now report more room.
  void resume_anycasts(const Id& group);
  // Ahead of a departure: fails the anycasts and requests that are under way with shutting_down.
  void abandon_anycasts();
  // Asks members for replies. The request's id; zero if it cannot be sent, which
  // `done` is told.
  wire::MessageId request(const wire::GroupName& name, Buffer body, const RequestTerms& terms,
                          RequestCompletion done);
  // Nobody waits for replies any more; its completion is not called.
  void cancel_request(const wire::MessageId& id);
  // What the root knows of the group, and changes of it for those who may: see
  // administration.hpp.
  void look(const wire::GroupName& name, StateCompletion done);
  // The same for a caller that has a definition to offer. It gets errc::no_such_group at once if
  // the root cannot reach one, where look() would wait.
  void look_before_offer(const wire::GroupName& name, StateCompletion done);
  void set_access(const wire::GroupName& name, std::uint64_t expected, wire::AccessRef rights,
                  const TokenKey& key, StateCompletion done);
  void remove(const wire::GroupName& name, const TokenKey& key, StateCompletion done);
  // Merges a stored state into the root's. The result may be that of a deleted group.
  void offer(const wire::GroupState& kept, StateCompletion done);
  // How many members the group has, as its root knows.
  void members(const wire::GroupName& name, MemberCountCompletion done,
               const TokenKey& key = nullptr);
  // Of a group that this node is a member of: whether Events::presence is to tell of
  // its members. Ends with the membership.
  void watch(const Id& group, bool wanted);
  // What watchers were told last; nothing before the first time.
  std::optional<Presence> presence(const Id& group) const;
  // The group's latest message, for a member of it. Done within Config::last_timeout, or three
  // times that if the group has direct paths.
  void last(const Id& group, LastCompletion done);

  // --- Flow control and resuming, for this node's subscribers ---

  // While set, this node returns no credit for the group. Takes effect with the next flush().
  void set_subscribers_full(const Id& group, bool full);
  // Whether all local subscribers have the flow policy `drop`. No sender then waits for this node
  // while it is late (common/receiver_pace.hpp).
  void set_subscribers_drop(const Id& id, bool drop);
  bool ignores_subscribers(const Id& group) const;
  // The latest position of an ordered group.
  wire::Position position(const Id& group) const;
  // At the root of a best-effort group: resuming from any position so far gives an unknown loss.
  void note_bypass(const Id& group);
  // At the root: whether all members have left the group at some time, and so may resume.
  bool was_left(const Id& group) const;
  // At the root: this message has bypassed the tree, and is the group's last one.
  void keep_last(wire::Multicast message);
  // A route may have taken a later message with it. Nothing happens if the tree has had one since
  // publishers were last allowed to bypass this root.
  void doubt_last(const Id& id, MonoTime bypassed_until);
  // Whether this member may lack messages that it has yet to fetch or report.
  bool has_unreported_loss(const Id& group) const;
  // Identifies the access list that this peer has for the group; 0 if it has none.
  std::uint64_t access_version(const Id& group) const;
  // Asks upstream for the items between `after` and history(). They come by Events::replayed.
  void replay(const Id& group, const wire::Position& after);

  // --- Requests that this node's members have ---
  // Of a multicast that has an asker, from within Events::multicast or after it.
  void expect_replies(const wire::Multicast& request, std::size_t replies);
  // One of them; or that there will be one less. See replier.hpp for errors.
  // Returns whether the reply was sent.
  bool reply(const wire::MessageId& request, std::uint32_t status, Buffer body, Completion done);
  // `leaving`: the subscriber has stopped, so another one of this node might still reply.
  void decline(const wire::MessageId& request, bool leaving = false);

  // One node's place in the tree: of the root (peer empty) or of this peer. `key` as for
  // members().
  void tree(const Id& group, PeerRef peer, const TokenKey& key, TreeCompletion done);
  // Hands root states over and tells children to look for another parent, but
  // serves them until they have moved: departed() turns true then, or after
  // Config::departure_timeout, which many groups extend. Pastry's goodbye comes after that.
  void depart();
  bool departed() const;
  // For a node that ends without departing. Returns whether it had any paths to withdraw.
  bool abandon_direct_paths();
  // Before depart(): the busy groups of this root take no more publishes.
  void drain_roots();
  bool are_roots_drained() const;
  // Whether this node is a member of a best-effort group whose publishers keep their messages.
  bool recovers(const Id& group) const;
  // For subscribers that resume. Events::surveyed and Events::fetched bring the answers, if any.
  void survey(const Id& group, std::uint64_t number);
  void fetch(const recovery::Fetch& fetch);
  // Whether this node's member has yet to get a message that the node has just published.
  bool awaits_own_messages();
  bool awaits_own_messages(const Id& group);
  // When a neighbour last came back after it had left or failed.
  MonoTime neighbor_returned_at() const;
  // Whether members are fetching messages that this node has published, or askers lack replies.
  bool is_resending() const;
  // Whether a member is part of the way through fetching this node's kept messages.
  bool is_fetch_unfinished() const;
  // The memory for such messages, and the age up to which all are kept.
  struct Retained {
    std::size_t bytes = 0;
    Duration coverage = {};
  };
  Retained retained() const;
  // How many of them were published since then.
  std::uint64_t count_retained(MonoTime since) const;
  // Whether this node sends straight to the members. Such a group has no join or publish list.
  bool has_direct_path(const Id& group) const;
  // As far as this node's place in the tree tells; empty if it has none.
  PeerRef root_of(const Id& group) const;
  std::optional<wire::Multicast> kept_last(const Id& group) const;
  // The groups whose next root has not confirmed the handover of this departing node.
  std::size_t groups_left_behind() const;

  // --- Config::keeps_states ---
  // Takes a state from the disk or a gateway's storage, normally before the ring is joined.
  void restore(const wire::GroupState& state);
  // The disk tells of an earlier life of this node in the ring. Before the ring is
  // joined: groups that nobody has created are not on disks, and may have members whom
  // the root and all that stood in for it, lost at once, have forgotten.
  void returned();
  // This is on the disk now.
  void written(const Id& group, std::uint64_t epoch, std::uint64_t version);

  void receive(PeerRef from, wire::Message message) override;
  void tick();
  // Lets the next tick() leave out the timeouts that heartbeats have postponed.
  void refresh_deadlines();
  // The transport cannot reach the peer.
  void unreachable(PeerRef peer);
  // Runs completions and events that have come due. receive and tick do so at
  // their end; who calls Pastry directly does it after that.
  void flush();
  // See Events::request_end_of_turn().
  void end_turn();
  Crowding& crowding();

  // --- For the runner of worked examples (maintenance off), who tells about a
  // failure in an order of his own: peer_failed does nothing then. ---
  // If the peer was the parent in this group, sends a JOIN now.
  void parent_failed(PeerRef peer, const Id& group);
  // Strikes the peer from all children tables; leaves trees that it alone kept
  // this node in.
  void child_failed(PeerRef peer);

  // The groups whose trees contain this node, in id order, without internal ones.
  std::vector<Id> groups() const;
  std::size_t group_count() const;
  std::optional<GroupView> view(const Id& group) const;
  // Parts of view(). The path is valid until the next call, and outlasts the loss of the parent.
  bool is_member(const Id& group) const;
  bool is_root(const Id& group) const;
  PeerRef parent(const Id& group) const;
  const wire::Peers& root_path(const Id& group) const;
  // What is kept of an ordered group, for members that are not as far yet; null
  // if the group is not ordered. Not longer than until the next call.
  const OrderHistory* history(const Id& group) const;
  // False unless this node is in the group's tree, and knows of a list of those who may join.
  bool restricts_joining(const Id& group) const;
  // Whether an edge of any tree runs between the peer and this node.
  bool is_tree_neighbor(PeerRef peer) const;
  // Whether this node is active, and has received the root states that it is to keep.
  bool has_caught_up() const;
  // False unless this node is in the group's tree.
  bool is_durable(const Id& group) const;
  // The state of a group that this node is the root of, or of a created or deleted group that it
  // keeps a replica of. Otherwise null. It is valid until the next call.
  const wire::GroupState* root_state(const Id& group) const;
  // What this node's record of created names says of the group.
  NameHistory history_of(const wire::GroupName& name) const;
  void for_each_root_state(const std::function<void(const wire::GroupState&)>& visit) const;
  AccessControl& access_control();
  const Config& config() const;
  const Counters& counters() const;

  // pastry::Application
  pastry::ForwardAction forward(PeerRef from, wire::Routed& message, PeerRef& next_hop) override;
  void deliver(PeerRef from, const wire::Routed& message) override;
  void leaf_set_changed() override;
  void leaf_failed(PeerRef peer) override;
  void peer_returned(PeerRef peer) override;
  void isolation_ended(MonoTime began) override;
  void peer_failed(PeerRef peer) override;
  void measured(PeerRef peer, Duration round_trip) override;
  void activated() override;
  void stalled() override;
  void join_stalled(std::string_view reason) override;
  void superseded(PeerRef by) override;

 private:
  struct Parts;
  std::unique_ptr<Parts> parts_;
};

}  // namespace canopy::scribe
