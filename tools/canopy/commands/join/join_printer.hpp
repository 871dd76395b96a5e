// What `canopy join` prints: messages and JSON events go to its output, in their order, and notices
// for people go to standard error. Not thread-safe.
#pragma once

#include <boost/json/object.hpp>

#include "canopy/commands/join/join_command.hpp"
#include "canopy/commands/join/subscriber_output.hpp"
#include "canopy/output/payload_format.hpp"

namespace canopy::tools {

struct JoinedGroup {
  GroupName group;
  std::string label;  // as the user called it
  std::string given_creator;
  GroupMode mode = GroupMode::best_effort;
  bool named = false;  // its messages have their own names
};

class JoinPrinter {
 public:
  // The arguments must outlive this object.
  JoinPrinter(const JoinCommand& command, bool as_json, PayloadFormat& format,
              SubscriberOutput& lines)
      : command_(command), json_(as_json), format_(format), lines_(lines) {}

  // With --pattern or subjects, the name of the messages that follow.
  void set_matched_name(const JoinedGroup& member, std::string_view name);
  const std::string& message_label(const JoinedGroup& member) const {
    return member.named ? matched_label_ : member.label;
  }

  // The caller commits the output. `payload` replaces that of the message.
  void append(const JoinedGroup& member, const Message& message, std::string_view payload);

  void joined(const JoinedGroup& member, std::uint64_t new_consumer_at, bool again);
  void no_last(const JoinedGroup& member);
  void sync(const JoinedGroup& member, SyncState state);
  void presence(const JoinedGroup& member, const Presence& presence);
  void lost(const JoinedGroup& member, const Lost& lost);
  void gap(const JoinedGroup& member, const Gap& gap);
  void ended(const JoinedGroup& member, const Failure& failure, bool had_joined);

 private:
  boost::json::object event(const char* name, const JoinedGroup& member) const;
  void print_event(const boost::json::object& object);

  const JoinCommand& command_;
  const bool json_;
  PayloadFormat& format_;
  SubscriberOutput& lines_;
  std::string matched_name_;
  std::string matched_label_;
};

}  // namespace canopy::tools
