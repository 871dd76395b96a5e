// A row or rule names dialects only where their documented options differ. Whatever a rule lets
// pass still meets the node's own checks, such as peer::classify_join(), and fails with their error
// codes.
#include "clients/options/call_options.hpp"

#include <sstream>

#include <canopy/pattern.hpp>

#include "base/options/option_value.hpp"
#include "base/text.hpp"
#include "clients/options/option_reader.hpp"
#include "node/convert/replay_text.hpp"
#include "overlay/peer/subscriptions/join_kind.hpp"
#include "overlay/wire/log_labels.hpp"

namespace canopy::clients {
namespace {

using enum OptionSpec::Kind;
using enum OptionRule::Relation;

// --- Kinds of values. Each returns the function that stores one in `member`. ---

template <class Target, class Owner, class Value>
Value& field(Target& target, Value Owner::*member) {
  if constexpr (std::is_same_v<Target, Owner>)
    return target.*member;
  else
    return target.options.*member;
}

auto sets(auto member, bool value = true) {
  return [=](auto& target, const std::string& /*given*/) -> ValueVerdict {
    field(target, member) = value;
    return {};
  };
}

auto checked(auto member, ValueVerdict (*check)(const std::string&)) {
  return
      [=](auto& target, const std::string& given) { return check(field(target, member) = given); };
}

auto parsed(auto member, auto parse, std::string_view forms) {
  return [=](auto& target, const std::string& given) -> ValueVerdict {
    const auto value = parse(given);
    if (!value) return BadValue{std::string(forms)};
    // NOLINTNEXTLINE(bugprone-optional-value-conversion): only some fields are optional
    field(target, member) = *value;
    return {};
  };
}

template <class Value>
auto one_of(auto member, std::vector<std::pair<std::string_view, Value>> choices) {
  return [member, choices = std::move(choices)](auto& target,
                                                const std::string& given) -> ValueVerdict {
    for (const auto& [word, value] : choices) {
      if (word != given) continue;
      field(target, member) = value;
      return {};
    }
    std::string words;
    for (const auto& choice : choices) {
      if (!words.empty()) words += &choice == &choices.back() ? " or " : ", ";
      words += choice.first;
    }
    return BadValue{words};
  };
}

// A number beyond the member's range counts as its largest.
template <class Owner, class Number>
auto positive(Number Owner::*member) {
  const auto parse = [](std::string_view given) -> std::optional<Number> {
    const std::uint64_t value = OptionValue<std::uint64_t>::parse(given).value_or(0);
    if (value == 0) return std::nullopt;
    return static_cast<Number>(std::min<std::uint64_t>(value, std::numeric_limits<Number>::max()));
  };
  return parsed(member, parse, "a number from 1");
}

ValueVerdict check_name(const std::string& given) {
  if (is_valid_name(given)) return {};
  return BadValue{"1 to 255 bytes of printable text"};
}

ValueVerdict check_id(const std::string& given) {
  if (!given.empty() && given.size() <= wire::publish_id_bytes_max) return {};
  return BadValue{"1 to " + std::to_string(wire::publish_id_bytes_max) + " bytes"};
}

ValueVerdict invalid_if(std::string_view reason) {
  if (reason.empty()) return {};
  return BadValue{{}, std::string(reason)};
}

ValueVerdict check_pattern(const std::string& given) { return invalid_if(pattern_error(given)); }

ValueVerdict store_subjects(CreateChoices& target, const std::string& given) {
  std::vector<std::string> earlier = target.options.subjects;
  std::istringstream subjects(given);
  for (std::string subject; std::getline(subjects, subject, ',');)
    target.options.subjects.push_back(subject);
  return invalid_if(node::add_subjects(given, earlier));
}

// --- The tables. They are never destroyed, because a program may use the library during exit. ---

const CallTable<JoinOptions>& join_table() {
  using Join = JoinOptions;
  static const auto* const table = new CallTable<Join>{
      {{{"pattern", flag, "", "Treat the names as patterns, such as 'orders.*'"},
        sets(&Join::pattern)},
       {{"queue-group", text, "NAME",
         "Share the messages with the other subscribers that give this name"},
        checked(&Join::queue_group, check_name),
        in_all,
        in_c},
       {{"at-most-once", flag, "",
         "Never give a job to a second member when this one's daemon stops answering"},
        sets(&Join::at_most_once)},

       {{"from", numeral, "earliest|POSITION|TIME",
         "Replay a durable group from here, then continue live"},
        parsed(&Join::from, ReplayStart::parse, node::replay_start_forms)},
       {{"consumer", text, "NAME",
         "Read a durable group from the start, or from the position stored under this name"},
        checked(&Join::consumer, check_name),
        in_all,
        in_http | in_c},
       {{"filter", text, "PATTERN",
         "Of a durable group with --subjects, take only the names that match"},
        checked(&Join::filter, check_pattern),
        in_all,
        in_c},
       {{"until", numeral, "POSITION|TIME",
         "Exit after this position of a durable group, or before this time"},
        parsed(&Join::until, node::parse_purge_end, node::purge_end_forms)},
       {{"until-end", flag, "", "Exit after the last message that a durable group has stored now"},
        sets(&Join::until_end)},
       {{"last", flag, "",
         "First print the most recent message, of each name if the group has --keep-last"},
        sets(&Join::last)},
       {{"presence", flag, "", "Report arrivals and departures on standard error"},
        sets(&Join::presence)},
       {{"no-anycast", flag, "", "Do not accept --to-one messages"},
        sets(&Join::accept_anycast, false),
        in_command | in_c},
       {{"anycast", flag, "", "Accept messages to one subscriber"},
        sets(&Join::accept_anycast),
        in_http},
       {{"prefetch", numeral, "N",
         "Hold at most this many unread --to-one or --queue-group messages"},
        positive(&Join::prefetch)},
       {{"requests", numeral, "N", "Answer up to this many requests at a time"},
        parsed(&Join::requests, OptionValue<std::size_t>::parse, "an integer"),
        in_c},
       {{"flow", text, "auto|wait|drop", "What happens when the output is read too slowly"},
        one_of<FlowPolicy>(&Join::flow, {{"auto", FlowPolicy::automatic},
                                         {"wait", FlowPolicy::wait},
                                         {"drop", FlowPolicy::drop}})},
       {{"name", text, "TEXT",
         "Name in logs and `canopy tree`; in a queue group, it keeps the worker's keys"},
        checked(&Join::name, check_name),
        in_all,
        in_http | in_c}},
      {{"at-most-once", needs, {"queue-group"}, in_all, "", "anycast"},
       {"until", excludes, {"pattern", "queue-group", "last"}},
       {"queue-group",
        excludes,
        {"last", "presence", "anycast", "from", "consumer"},
        in_command | in_http},
       {"queue-group", excludes, {"filter", "until-end"}, in_command},
       {"pattern", excludes, {"last", "presence", "anycast"}, in_command | in_http},
       {"pattern", excludes, {"from", "consumer", "filter", "until-end"}, in_command},
       // The other clients accept these, although the first option may have no effect.
       {"prefetch", excludes, {"pattern"}, in_command, ", except in a queue group", "queue-group"},

       {"last", excludes, {"from", "consumer"}, in_command}}};
  return *table;
}

const CallTable<PublishChoices>& publish_table() {
  using Publish = PublishChoices;
  static const auto* const table = new CallTable<Publish>{
      {{{"key", text, "TEXT", "Messages with one key go to the same member of each queue group"},
        checked(&PublishOptions::key, check_name),
        in_all,
        in_c},
       {{"id", text, "ID", "A durable group stores the message with this id only once"},
        checked(&PublishOptions::id, check_id),
        in_all,
        in_c},
       {{"ack", text, "none|root|members", "Acknowledgement to wait for (default root)"},
        one_of<Ack>(&PublishOptions::ack,
                    {{"none", Ack::none}, {"root", Ack::root}, {"members", Ack::members}})},
       {{"allow-empty", flag, "",
         "If the group has no subscribers, discard messages instead of failing"},
        sets(&Publish::allow_empty)},
       {{"require-storage", flag, "", "Fail unless a durable group has stored the message"},
        sets(&PublishOptions::require_storage)},
       {{"remove", flag, "", "Remove the name from a durable group with --keep-last"},
        sets(&PublishOptions::remove)},
       {{"if-position", numeral, "N",
         "Store it only if the name's last message has this position; 0 if it has none"},
        parsed(&PublishOptions::if_position, OptionValue<std::uint64_t>::parse,
               "a position, or 0")},
       {{"require", numeral, "N", "Fail if fewer members confirm; implies --ack members"},
        positive(&Publish::require),
        in_command},
       {{"to-one", flag, "", "Deliver to one subscriber and print its peer"},
        sets(&Publish::to_one),
        in_command},
       {{"to", text, "all|one", "Deliver to all subscribers, or to one"},
        one_of<bool>(&Publish::to_one, {{"all", false}, {"one", true}}),
        in_http},
       {{"wait", flag, "", "With --to-one: wait for a free subscriber"},
        sets(&Publish::wait),
        in_command}},
      {{"require", excludes, {"ack=none", "ack=root"}, in_command, ": give --ack members"},
       {"to-one", excludes, {"ack", "require"}},
       {"to=one", excludes, {"ack=none", "ack=members"}},
       {"key", excludes, {"to-one", "to=one"}, in_all, ": it chooses the member of a queue group"},
       {"id", excludes, {"to-one", "to=one"}, in_all, ": it is for messages that are stored"},
       {"allow-empty", excludes, {"to-one", "to=one", "require"}},
       {"require-storage",
        excludes,
        {"to-one", "to=one", "allow-empty", "ack=none"},
        in_command | in_http},
       {"remove", excludes, {"to-one", "to=one", "allow-empty", "ack=none"}},
       {"if-position", excludes, {"to-one", "to=one", "allow-empty", "ack=none"}},
       {"wait", needs, {"to-one"}}}};
  return *table;
}

const CallTable<CreateChoices>& create_table() {
  using Create = CreateChoices;
  static const auto* const table = new CallTable<Create>{
      {{{"mode", text, "best-effort|ordered|durable", "Delivery mode (default best-effort)"},
        one_of<GroupMode>(&CreateOptions::mode, {{"best-effort", GroupMode::best_effort},
                                                 {"ordered", GroupMode::ordered},
                                                 {"durable", GroupMode::durable}})},
       {{"max-age", numeral, "DURATION",
         "How long a durable group keeps messages (default 0, no limit)"},
        parsed(&Create::max_age, node::parse_age, node::age_forms)},
       {{"max-size", numeral, "SIZE", "How much a durable group keeps (default 0, no limit)"},
        parsed(&Create::max_size, parse_byte_size, node::size_forms)},
       {{"keep-last", flag, "",
         "A durable group keeps the last message of each name, whatever its limits"},
        sets(&Create::keep_last)},
       {{"subjects", list, "PATTERN,...",
         "A durable group also stores the names that match; repeatable"},
        store_subjects,
        in_all,
        in_c},
       {{"flow", text, "auto|drop", "With drop, no subscriber can slow this group's publishers"},
        one_of<FlowPolicy>(&Create::flow,
                           {{"auto", FlowPolicy::automatic}, {"drop", FlowPolicy::drop}})}},
      {{"max-age", needs, {"mode=durable"}},
       {"max-size", needs, {"mode=durable"}},
       {"keep-last", needs, {"mode=durable"}},
       {"subjects", needs, {"mode=durable"}}}};
  return *table;
}

}  // namespace

std::vector<const OptionSpec*> options_of(GroupCall call, Dialect dialect) {
  if (call == GroupCall::join) return join_table().specs(dialect);
  return call == GroupCall::publish ? publish_table().specs(dialect)
                                    : create_table().specs(dialect);
}

JoinOptions read_join(CallSource& source) {
  const Dialect dialect = source.dialect();
  JoinOptions options{.accept_anycast = dialect != in_http};
  join_table().read(source, options);
  if (peer::ends_before_start(options))
    source.refuse(quoted_term("until", dialect) + " lies before " + quoted_term("from", dialect));
  const bool shares = !options.queue_group.empty();
  if (shares) options.identity = options.name;
  // In C, the option also sizes the queue of a plain subscription.
  if (dialect == in_c && !shares && options.prefetch != 0)
    options.queue_messages_max = options.prefetch;
  return options;
}

PublishChoices read_publish(CallSource& source) {
  PublishChoices chosen;
  publish_table().read(source, chosen);
  if (chosen.require != 0) chosen.options.ack = Ack::members;
  if (chosen.options.remove || chosen.options.if_position) chosen.options.require_storage = true;
  return chosen;
}

CreateChoices read_create(CallSource& source) {
  CreateChoices chosen;
  create_table().read(source, chosen);
  chosen.options.retention = {chosen.max_age.value_or(Retention().age), chosen.max_size.value_or(0),
                              chosen.keep_last};
  chosen.options.flow = chosen.flow.value_or(FlowPolicy::automatic);
  if (chosen.max_age) chosen.options.own_settings.emplace_back("max-age");
  if (chosen.max_size) chosen.options.own_settings.emplace_back("max-size");
  if (chosen.flow) chosen.options.own_settings.emplace_back("flow");
  return chosen;
}

}  // namespace canopy::clients
