#include "canopy/commands/join/join_printer.hpp"

#include <boost/json/serialize.hpp>
#include <fmt/format.h>

#include <canopy/pattern.hpp>

#include "base/text/loss_cause.hpp"
#include "canopy/commands/join/loss_text.hpp"
#include "canopy/output/output.hpp"
#include "canopy/output/presence.hpp"
#include "canopy/output/values.hpp"

namespace canopy::tools {

namespace json = boost::json;

namespace {

const char* sync_text(SyncState state) {
  switch (state) {
    case SyncState::caught_up: return "caught up";
    case SyncState::reset: return "reading all names again; those that do not follow are gone";
    case SyncState::behind: return "changes have expired, so only the last of each name follows";
    case SyncState::daemon_unreachable: return "the daemon is out of reach";
    case SyncState::no_majority:
      return "the daemon cannot reach most of its cluster, so messages may be late or lost";
    case SyncState::log_unreachable: break;
  }
  return "the log is out of reach, so new messages may be late";
}

}  // namespace

void JoinPrinter::set_matched_name(const JoinedGroup& member, std::string_view name) {
  matched_name_ = name;
  if (!format_.raw()) matched_label_ = GroupName{matched_name_, member.given_creator}.to_string();
}

void JoinPrinter::append(const JoinedGroup& member, const Message& message,
                         std::string_view payload) {
  std::string& text = lines_.text();
  if (json_) {
    json::object object = event("message", member);
    if (member.named) object["group"] = matched_name_;
    if (member.named && !command_.pattern) object["stored_in"] = member.group.name;
    object["id"] = to_json(message.id);
    if (message.epoch != 0) {
      object["epoch"] = message.epoch;
      object["position"] = message.position;
    }
    if (message.stored_at_ms != 0) object["stored_at_ms"] = message.stored_at_ms;
    object["anycast"] = message.anycast;
    if (message.last) object["last"] = true;
    if (message.is_removal()) object["removed"] = true;
    put_headers(object, message.headers);
    put_bytes(object, "payload", payload);
    text.append(json::serialize(object)) += '\n';
  } else {
    const bool has_label = (member.named || command_.groups.size() > 1) && !format_.raw();
    if (has_label) text.append(message_label(member));
    // The line of a removal has only the name, which tells it from an empty message.
    const bool is_removal = message.is_removal();
    if (has_label && !is_removal) text += '\t';
    format_.append(text, is_removal ? std::string_view() : payload);
  }
}

void JoinPrinter::joined(const JoinedGroup& member, std::uint64_t new_consumer_at, bool again) {
  if (json_) {
    json::object object = event("joined", member);
    if (again) object["reconnected"] = true;
    if (!command_.queue_group.empty()) object["queue_group"] = command_.queue_group;
    if (new_consumer_at != 0) object["new_consumer_at"] = new_consumer_at;
    object["group_id"] = id_of(member.group).to_hex();
    object["mode"] = to_string(member.mode);
    print_event(object);
  } else if (!command_.queue_group.empty()) {
    complain(fmt::format("{} {}, in the queue group {}", again ? "rejoined" : "joined",
                         member.label, command_.queue_group));
  } else {
    complain(fmt::format("{} {}, {}", again ? "rejoined" : "joined", member.label,
                         command_.pattern ? "as a pattern" : to_string(member.mode)));
  }
  if (new_consumer_at != 0 && !json_)
    complain(fmt::format("created the consumer '{}' of {}, starting at #{}", command_.consumer,
                         member.label, new_consumer_at));
  if (!again && !command_.pattern && looks_like_pattern(member.group.name))
    complain(fmt::format("'{}' is taken as a literal name: add --pattern to use wildcards",
                         member.label));
  if (!again && command_.pattern && !looks_like_pattern(member.group.name) &&
      member.group.name.find_first_of("#+*>?%") != std::string::npos)
    complain(
        fmt::format("'{}' has no wildcard, and matches only that name: segments are separated "
                    "by dots, * matches one, and > matches the rest",
                    member.label));
}

void JoinPrinter::no_last(const JoinedGroup& member) {
  if (json_) {
    print_event(event("no_last", member));
  } else {
    complain(fmt::format("{}: no message yet, waiting for the first", member.label));
  }
}

void JoinPrinter::sync(const JoinedGroup& member, SyncState state) {
  if (json_) {
    print_event(event(to_string(state), member));
  } else {
    lines_.drain();  // On a terminal, the notice keeps its place among the lines.
    complain(fmt::format("{}: {}", member.label, sync_text(state)));
  }
}

void JoinPrinter::presence(const JoinedGroup& member, const Presence& presence) {
  if (json_) {
    json::object object = event("presence", member);
    put_presence(object, presence);
    print_event(object);
  } else {
    const std::string label = command_.groups.size() > 1 ? member.label + ": " : "";
    complain(label + text_of(presence));
  }
}

void JoinPrinter::lost(const JoinedGroup& member, const Lost& lost) {
  if (json_) {
    json::object object = event("lost", member);
    object["count"] = lost.count;
    object["on_the_way"] = lost.on_the_way;
    object["cause"] = cause_name(lost.cause);
    print_event(object);
  } else {
    complain(fmt::format("{}: {}", member.label, loss_text(lost)));
  }
}

void JoinPrinter::gap(const JoinedGroup& member, const Gap& gap) {
  if (json_) {
    json::object object = event("gap", member);
    object["epoch"] = gap.epoch;
    object["first"] = gap.first;
    object["last"] = gap.last == 0 ? json::value(nullptr) : json::value(gap.last);
    object["cause"] = cause_name(gap.cause);
    print_event(object);
  } else {
    complain(fmt::format("{}: {}", member.label, loss_text(gap)));
  }
}

void JoinPrinter::ended(const JoinedGroup& member, const Failure& failure, bool had_joined) {
  if (json_) {
    json::object object = event(had_joined ? "detached" : "failed", member);
    object["error"] = failure.code();
    if (failure.cause() != 0) object["cause"] = to_string(static_cast<ErrorCause>(failure.cause()));
    object["text"] = failure.what();
    print_event(object);
  }
  complain(fmt::format("{}: {}", member.label, failure.what()));
}

json::object JoinPrinter::event(const char* name, const JoinedGroup& member) const {
  json::object object;
  object["event"] = name;
  put_group(object, member.group);
  if (command_.pattern) object["pattern"] = member.group.name;
  return object;
}

void JoinPrinter::print_event(const json::object& object) {
  lines_.text() += json::serialize(object) + '\n';
  lines_.commit(0);
}

}  // namespace canopy::tools
