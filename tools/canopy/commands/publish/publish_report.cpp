#include "canopy/commands/publish/publish_report.hpp"

#include <algorithm>

#include <boost/json/array.hpp>
#include <unistd.h>

#include "canopy/output/output.hpp"
#include "canopy/output/values.hpp"

namespace canopy::tools {

namespace json = boost::json;

namespace {

const char* ack_name(Ack ack) {
  switch (ack) {
    case Ack::none: return "none";
    case Ack::root: break;
    case Ack::members: return "members";
  }
  return "root";
}

std::string place_text(const std::string& log) { return log.empty() ? "" : " in " + log; }

// Names the subtrees that did not answer. Empty if there are none, or if they are unknown.
std::string unreachable_text(const PublishResult& published) {
  std::string text;
  for (const auto& [peer] : published.unreachable)
    text += fmt::format("{}{} ({})", text.empty() ? "" : ", ", peer.name, short_id(peer.id));
  if (published.unreachable_more == 0) return text;
  const char* const what = published.unreachable_more == 1 ? "part" : "parts";
  return text.empty() ? fmt::format("{} {} of the tree", published.unreachable_more, what)
                      : text + fmt::format(" and {} more", published.unreachable_more);
}

std::string reach_text(const PublishResult& published) {
  const std::uint64_t members = published.members_reached.value_or(0);
  const std::string have =
      fmt::format("; {} {} it", counted(members, "member"), members == 1 ? "has" : "have");
  if (published.complete) return have + ", which is all";
  const std::string missing = unreachable_text(published);
  return have + ", maybe not all" + (missing.empty() ? "" : ": no answer from " + missing);
}

void put_reach(json::object& object, const PublishResult& published) {
  object["members"] = published.members_reached.value_or(0);
  object["complete"] = published.complete;
  json::array unreachable;
  for (const auto& [peer] : published.unreachable) unreachable.push_back(to_json(peer));
  object["unreachable"] = std::move(unreachable);
  object["unreachable_more"] = published.unreachable_more;
}

}  // namespace

PublishReport::PublishReport(const PublishCommand& command, GroupName group, bool as_json)
    : command_(command), group_(std::move(group)), json_(as_json) {}

void PublishReport::published(const PublishResult& first, std::uint32_t count) {
  fewest_ = published_ == 0 ? first.members_reached.value_or(0)
                            : std::min(fewest_, first.members_reached.value_or(0));
  published_ += count;
  if (first.duplicate) duplicates_ += count;
  if (first.persisted) {
    if (stored_ == 0) first_position_ = first.position;
    stored_ += count;
    first_position_ = std::min(first_position_, first.position);
    last_position_ = std::max(last_position_, first.position + count - 1);
    log_ = first.stored_in;
  }
  if (!first.complete) incomplete_ += count;
  if (json_)
    print_each(first, count);
  else if (!command_.lines)
    print_line(text_of(first));
  if ((!first.no_subscribers && !first.out_of_reach) || command_.allow_empty || json_) return;
  std::uint64_t& total = first.out_of_reach ? out_of_reach_ : without_subscribers_;
  if (total == 0 && (!command_.lines || ::isatty(STDERR_FILENO) != 0))
    complain(absence_text(first));
  total += count;
}

std::string PublishReport::absence_text(const PublishResult& published) const {
  if (published.out_of_reach)
    return fmt::format("{} has no subscribers within reach: {} kept for any that are out of reach",
                       name(), command_.lines ? "the messages are" : "the message is");
  return fmt::format("{} has no subscribers: nobody {}", name(),
                     command_.lines ? "is getting the messages" : "got the message");
}

void PublishReport::discarded(std::uint32_t count) {
  discarded_ += count;
  if (json_) {
    json::object object{{"id", nullptr},
                        {"ack", ack_name(command_.options.ack)},
                        {"root", nullptr},
                        {"discarded", true}};
    put_group(object, group_);
    for (; count > 0; --count) print_json(object);
  } else if (!command_.lines) {
    print_line(fmt::format("{} has no subscribers: the message was discarded", name()));
  }
}

void PublishReport::finish() const {
  if (!command_.lines || command_.to_one || json_) return;
  print_line(summary() + storage_summary() +
             (discarded_ == 0
                  ? ""
                  : fmt::format("; discarded {} while it had no subscribers", discarded_)));
  if (without_subscribers_ != 0)
    complain(fmt::format("{}: no subscriber was connected for {} of the messages", name(),
                         without_subscribers_));
  if (out_of_reach_ != 0)
    complain(fmt::format("{}: {} of the messages were kept for subscribers that are out of reach",
                         name(), out_of_reach_));
}

std::string PublishReport::summary() const {
  // Without acknowledgements, the root may have dropped some.
  const char* const done = command_.options.ack == Ack::none ? "sent" : "published";
  std::string text = fmt::format("{} {} {} to {}", done, published_,
                                 published_ == 1 ? "message" : "messages", name());
  if (command_.options.ack != Ack::members || published_ == 0) return text;
  text += fmt::format(", each to at least {}", counted(fewest_, "member"));
  return incomplete_ == 0
             ? text + ", which is all"
             : text + fmt::format("; delivery of {} to all members was not confirmed", incomplete_);
}

std::string PublishReport::storage_summary() const {
  if (stored_ == 0) return {};
  std::string text = fmt::format("; {}stored{} at #{}",
                                 stored_ == published_ ? "" : fmt::format("only {} ", stored_),
                                 place_text(log_), first_position_);
  if (last_position_ != first_position_) text += fmt::format(" to #{}", last_position_);
  return duplicates_ == 0 ? text : text + fmt::format(", {} of them earlier", duplicates_);
}

void PublishReport::print_each(PublishResult published, std::uint32_t lines) const {
  for (; lines > 0; --lines) {
    print_json(to_json(published));
    ++published.id.sequence;
    ++published.position;
  }
}

void PublishReport::taken(const PublishResult& first, std::uint32_t lines) const {
  const PeerInfo& member = first.root.value();
  if (json_) {
    json::object object;
    put_group(object, group_);
    object["member"] = tools::to_json(member);
    for (MessageId id = first.id; lines > 0; --lines, ++id.sequence) {
      object["id"] = tools::to_json(id);
      print_json(object);
    }
  } else if (command_.lines) {
    std::string names = member.name;
    while (--lines > 0) names.append("\n").append(member.name);
    print_line(names);
  } else {
    print_line(fmt::format("sent to {} as {}-{}, taken by {}", name(), short_id(first.id.publisher),
                           first.id.sequence, member.name));
  }
}

std::string PublishReport::shortfall(const PublishResult& published) const {
  const std::uint64_t members = published.members_reached.value_or(0);
  if (members >= command_.require) return {};
  std::string text = fmt::format("{} {} it, fewer than the {} required", counted(members, "member"),
                                 members == 1 ? "has" : "have", command_.require);
  const std::string missing = unreachable_text(published);
  if (!missing.empty()) text += "; no answer from " + missing;
  return text;
}

std::string PublishReport::silent_members(const PublishResult& published) const {
  // A part of the tree without a name only may have had members.
  if (command_.require != 0 || published.unreachable.empty()) return {};
  return "published, but not confirmed by " + unreachable_text(published);
}

json::object PublishReport::to_json(const PublishResult& published) const {
  json::object object;
  put_group(object, group_);
  object["id"] = tools::to_json(published.id);
  if (published.epoch != 0) {
    object["epoch"] = published.epoch;
    object["position"] = published.position;
  }
  object["stored"] = published.persisted;
  if (published.duplicate) object["duplicate"] = true;
  if (!published.stored_in.empty()) object["stored_in"] = published.stored_in;
  if (published.no_subscribers) object["no_subscribers"] = true;
  if (published.out_of_reach) object["out_of_reach"] = true;
  object["ack"] = ack_name(command_.options.ack);
  if (command_.options.ack == Ack::members) put_reach(object, published);
  if (published.root)
    object["root"] = tools::to_json(*published.root);
  else
    object["root"] = nullptr;
  return object;
}

std::string PublishReport::text_of(const PublishResult& published) const {
  if (published.duplicate)
    return fmt::format("{} already has a message with this id, at #{}",
                       published.stored_in.empty() ? name() : published.stored_in,
                       published.position);
  std::string text = fmt::format("published to {} as {}-{}", name(),
                                 short_id(published.id.publisher), published.id.sequence);
  if (published.persisted)
    text += fmt::format(", stored{} at #{}", place_text(published.stored_in), published.position);
  if (!published.root) return text;
  const bool acknowledged = command_.options.ack != Ack::none;
  text += fmt::format(", {} its root {}", acknowledged ? "acknowledged by" : "sent to",
                      published.root->name);
  return command_.options.ack == Ack::members ? text + reach_text(published) : text;
}

std::string PublishReport::name() const { return parse_group(command_.group).to_string(); }

}  // namespace canopy::tools
