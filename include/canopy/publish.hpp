// How to publish, and what a publish reports. Plain values.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include <canopy/inspect.hpp>
#include <canopy/message.hpp>

namespace canopy {

// When a publish completes.
enum class Ack : std::uint8_t {
  none,     // when the message has left this peer
  root,     // when the group's root has sent it to its children
  members,  // when every member has it, or the time for that is over
};

struct PublishOptions {
  Ack ack = Ack::root;
  Headers headers = {};
  // Ack::members: how long they may take, up to the time after which a lost peer is
  // forgotten (60 s). 0: 10 s, with Profile::wan 25 s. Begins anew when the root has room
  // for a message that had to wait for it.
  std::chrono::milliseconds members_time{0};
  std::string token = {};  // where the group's access list asks for one
  // For messages that are to come one after the other or not at all: those of this node
  // with the same number, not 0, are a chain. Once one has failed, those after it fail
  // too, with chain_broken if they were not sent for that; also those that were published
  // before their publisher could know. When all have completed, they can be published again
  // in their order, as another chain. Any number that is not in use will do.
  std::uint64_t chain = 0;
  // Messages with the same key go to the same member of each queue group, in order, for as long as
  // that member stays. Empty: the members take turns.
  std::string key = {};
  // The name may have 4,096 bytes. One above 255 has no group, and reaches only patterns, queue
  // groups and JoinOptions::direct.
  bool long_name = false;
  // Not 0: this node's queue members and direct subscriptions with the same JoinOptions::origin are
  // passed over.
  std::uint64_t origin = 0;
  // Only this queue group gets the message, so that a member can give back one that it has taken.
  // It fails with denied unless anyone may publish to the name.
  std::string only_queue_group = {};
  // A durable group stores a message with this id only once, within the window that
  // docs/durable-groups.md states. At most 1,024 bytes. Other groups ignore it.
  std::string id = {};
  // Fail with no_storage (ErrorCause::not_stored) instead of succeeding with a message that no
  // durable group has stored. Live subscribers may still get it. Ack::none counts as Ack::root.
  bool require_storage = false;
  // Not 0: on routes, this node's messages with the same number keep their order across names
  // (docs/reference/delivery.md). A full subscriber then also holds up the later ones for its peer.
  std::uint64_t sender = 0;
  // Queue members within a round trip of 8 ms are preferred, as those in this node's zone are.
  bool expects_reply = false;
  // With `sender`: the completion may come 5 ms later, which saves receipts for small messages.
  bool unhurried = false;
  // Removes the name from a durable group with Retention::keep_last. It implies `require_storage`.
  bool remove = false;
  // The durable group stores the message only if its name's last message has this position, where
  // 0 stands for none or a removal. Otherwise the publish fails with errc::conflict and
  // ErrorCause::wrong_last_position, and the result has the actual position. It implies
  // `require_storage`.
  std::optional<std::uint64_t> if_position = {};
};

// A part of the tree that did not confirm in time, or was lost within the time
// after which a lost peer is forgotten: there may be members in it.
struct UnreachableSubtree {
  PeerInfo peer;  // its top
};

struct PublishResult {
  MessageId id;                  // which the members see
  std::optional<PeerInfo> root;  // unknown with Ack::none
  std::uint64_t epoch = 0;       // of the group's order; 0 in best-effort groups
  std::uint64_t position = 0;    // within the epoch; a log offset in durable groups
  bool persisted = false;        // committed to storage (durable groups)

  // With Ack::members.
  // Peers that are members and have got the message: at least so many. One that
  // has several subscriptions counts once.
  std::optional<std::uint64_t> members_reached;
  // Whether all have got it that were members when the root sent it, and still
  // are. A new root that knows nothing of the old one's tree says so only after
  // the time after which a lost peer is forgotten.
  bool complete = false;
  std::vector<UnreachableSubtree> unreachable;  // up to 16
  std::uint64_t unreachable_more = 0;           // that are not listed
  // With errc::limit: after this time the root takes messages of this node again.
  std::chrono::milliseconds retry_after{0};
  // The group exists, but nobody was subscribed. Always false with Ack::none.
  bool no_subscribers = false;
  // The name has no group, so the message went only to patterns and queue groups. `root` is then
  // the root of a pattern's tree, or this node.
  bool without_group = false;
  // The log already had a message with this PublishOptions::id. The position is that message's.
  bool duplicate = false;
  // Set if the position is in another group than the one published to (CreateOptions::subjects).
  std::string stored_in = {};
  // The message went straight to the group's members. With PublishOptions::sender, `root` is then
  // this node.
  bool bypassed_root = false;
  // Instead of `no_subscribers`: nobody has the message yet, but subscribers may be out of reach.
  // It is kept for those as long as docs/reference/failures.md says.
  bool out_of_reach = false;
};

}  // namespace canopy
