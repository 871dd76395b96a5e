// The errors of Canopy's public interface, as boost::system error codes.
//
// message() says what is wrong; where something can be done about it, it says
// what. Numbers are part of the protocol: they are never reused.
#pragma once

#include <boost/system/error_code.hpp>
#include <boost/system/is_error_code_enum.hpp>

namespace canopy {

enum class errc {
  not_active = 1,       // this peer has not (yet) joined the ring
  timed_out = 2,        // no answer within the deadline
  shutting_down = 3,    // this peer is departing
  name_conflict = 4,    // another (name, creator) has this group id
  no_such_group = 5,    // nobody is in the tree and the root does not know it
  no_member = 6,        // an anycast found nobody willing
  too_large = 7,        // the message exceeds the configured size
  queue_full = 8,       // a bounded queue has no room; try again later
  not_joined = 9,       // the operation needs membership in the group
  bad_name = 10,        // a group or node name that is empty, too long or not text
  unreachable = 11,     // no route to the peer or root
  protocol = 12,        // the other side sent something malformed
  wrong_cluster = 13,   // cluster UUID, b or |L| differ
  version = 14,         // no common protocol version
  limit = 15,           // a configured limit is reached
  denied = 16,          // an access list forbids it
  cancelled = 17,       // the operation was cancelled
  lost_root = 18,       // the root went away before it could acknowledge
  busy = 19,            // the same operation is under way already
  unsupported = 20,     // this mode does not offer it
  no_such_queue = 21,   // the gateway has no queue of that name
  no_such_bridge = 22,  // the queue has no bridge to that group
  unavailable = 23,     // the queues take nothing at the moment: a full disk, too much at once
  mode_conflict = 24,   // the group is there, in another mode
  not_awaited = 25,     // nobody waits for a reply to this (any more)
  lost_member = 26,     // the member that had the request went away, and no other took it
  conflict = 29,        // somebody else has changed it meanwhile
  unconfirmed = 30,     // done, but not all peers that are to keep it have said that they do
  chain_broken = 31,    // one before it in its chain has failed: it was not sent
  no_storage = 32,      // no gateway can store or read the durable group
  bad_position = 33,    // the durable group has no such position
};

// Tells apart the situations that share an errc. An error code with a cause compares equal to its
// errc, and its message() names the cause and the remedy. Numbers are part of the protocol.
enum class ErrorCause {
  none = 0,
  deleted = 1,             // no_such_group: the name stays unusable until it is created again
  only_subscribers = 2,    // no_such_group, mode_conflict: the group is in use, but was not created
  not_durable = 3,         // unsupported: the operation needs a durable group
  live_only = 4,           // unsupported: a pattern or queue group cannot replay
  too_many_consumers = 5,  // limit: retrying does not help
  future_time = 6,         // bad_position: the time has not come yet
  disk_full = 7,           // no_storage
  gateway_away = 8,        // no_storage: the gateway that stores the group does not answer
  log_missing = 9,         // no_storage: that gateway is running, but has lost the group's messages
  old_gateway = 10,        // version: the group's gateway does not have this operation
  not_stored = 11,         // no_storage: PublishOptions::require_storage, and no log has the name
  // conflict: the log has refused a conditional publish of a NATS client.
  wrong_log = 12,
  wrong_last_position = 13,
  wrong_last_id = 14,
  unchecked_condition = 15,  // conflict, limit: the log cannot tell whether the condition holds
  table_full = 16,           // limit: too many groups or subscriptions; message() names it
  option_conflict = 17,      // bad_name: two JoinOptions do not go together; message() names them
  name_in_use = 18,          // name_conflict: another peer has this node's name
  file_transfer = 19,        // an operation of files.hpp has failed; message() says why
  forked = 20,               // shutting_down: the object was inherited through fork()
  bridge_backlog = 21,  // unavailable: the group is not deleted, because a bridge cannot finish
  // timed_out, unavailable: the group's definition, or most of the cluster, cannot be reached.
  out_of_reach = 22,
  id_reused = 23,         // conflict: the log has another message with this publish id
  consumer_in_use = 24,   // conflict: another subscription is reading as this consumer
  too_many_entries = 25,  // limit: an access list holds 64 entries
};

const boost::system::error_category& error_category() noexcept;
boost::system::error_code make_error_code(errc error) noexcept;

ErrorCause error_cause(const boost::system::error_code& error) noexcept;
// The enumerator's name, as in the `cause` field of JSON errors.
const char* to_string(ErrorCause cause) noexcept;

}  // namespace canopy

template <>
struct boost::system::is_error_code_enum<canopy::errc> : std::true_type {};
