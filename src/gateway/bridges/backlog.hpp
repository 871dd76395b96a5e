// What a bridge has received and not yet stored. It can outlast the bridge (waiting_bridges.hpp).
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <string>

#include <canopy/subscription.hpp>

#include "gateway/bridges/backlog_mark.hpp"
#include "storage/queue/api/actions.hpp"

namespace canopy::detail {

// A part ends with the message that reaches one of these limits.
constexpr std::size_t part_messages_max = 512;
constexpr std::size_t part_bytes_max = std::size_t{2} << 20;

// A name with an '@' would be taken for one with its creator.
inline std::string shown_name(const GroupName& group, const std::string& cluster) {
  return group.to_string(group.name.find('@') != std::string::npos ? "" : cluster);
}

struct Backlog {
  // The oldest part of `received`, without a position or losses.
  queue::SendMulticasts first_part(const std::string& cluster) const;
  void erase_first(std::size_t messages);
  // Moves the subscription's messages to `received`. Its losses are left out, because the queue's
  // next bridge counts all that it cannot resume.
  void end_subscription();

  queue::BridgeName name;
  GroupName group;
  std::string shown_group;
  Subscription subscription;  // It queues what comes after `received`.
  std::deque<Message> received;
  StreamPosition position;  // after the last event received; stored with that event
  std::string cursor;       // the same; with a log, the name of the bridge's consumer instead
  StreamPosition stored_position;
  // The queue has one of these two cursors, depending on whether the latest part has arrived.
  std::string stored_cursor;
  std::string sent_cursor;
  std::uint64_t lost = 0;                   // in addition to the queue's count
  std::shared_ptr<BacklogMark::Hold> mark;  // active while anything is not stored
};

}  // namespace canopy::detail
