#include "storage/topic/policy/filter_policy.hpp"

#include <algorithm>
#include <charconv>

#include <boost/json/parse.hpp>
#include <fmt/format.h>

#include "base/text/json_scan.hpp"
#include "base/text_reader.hpp"
#include "storage/queue/api/json_members.hpp"
#include "storage/queue/validation/message_checks.hpp"

namespace canopy::topic {

namespace {

constexpr std::size_t filter_bytes_max = 262'144;
constexpr std::size_t filter_keys_max = 5;
constexpr std::size_t complexity_max = 150;
constexpr std::size_t wildcard_points_max = 100;

// Otherwise "$or" is an ordinary key.
bool lists_alternatives(const json::array& list) {
  return list.size() >= 2 && std::ranges::all_of(list, [](const json::value& item) {
           return item.is_object() &&
                  std::ranges::none_of(item.get_object(), [](const auto& member) {
                    return is_filter_operator(member.key());
                  });
         });
}

// Collects the scalars at `path`, looking through arrays. No path means `value` itself.
void collect_scalars(const json::value& value, std::optional<std::string_view> path,
                     std::vector<const json::value*>& found) {
  if (value.is_array()) {
    for (const json::value& element : value.get_array()) collect_scalars(element, path, found);
  } else if (!path) {
    if (!value.is_object()) found.push_back(&value);
  } else if (value.is_object()) {
    for (const auto& member : value.get_object()) {
      const std::string_view name = member.key();
      if (*path == name)
        collect_scalars(member.value(), std::nullopt, found);
      else if (path->starts_with(name) && (*path)[name.size()] == '.')
        collect_scalars(member.value(), path->substr(name.size() + 1), found);
    }
  }
}

void collect_null_keys(const json::object& object, const std::string& prefix,
                       std::vector<std::string>& found) {
  for (const auto& member : object) {
    const std::string path = prefix + std::string(member.key());
    const json::value& value = member.value();
    if (value.is_null()) found.push_back(path);
    if (value.is_object()) collect_null_keys(value.get_object(), path + '.', found);
    if (member.key() == "$or" && value.is_array() && lists_alternatives(value.get_array()))
      for (const json::value& item : value.get_array())
        collect_null_keys(item.get_object(), prefix, found);
    if (found.size() >= filter_keys_max) return;
  }
}

}  // namespace

void FilterPolicy::Clause::count(std::size_t combinations, std::size_t more_keys) {
  key_count += more_keys;
  complexity *= combinations;
  if (key_count > filter_keys_max)
    throw invalid_filter("Filter policy can not have more than 5 keys");
  if (complexity > complexity_max) throw invalid_filter("Filter policy is too complex");
}

FilterPolicy::FilterPolicy(std::string_view text, FilterScope scope) : scope_(scope) {
  if (text.size() > filter_bytes_max) throw invalid_filter("Filter policy is larger than 256 KB");
  const auto document = parse_json_object(text);
  if (!document) throw invalid_filter("failed to parse JSON.");
  if (!document->empty()) read(*document, "", 1, root_);
  // Amazon reports errors of syntax first.
  if (nested_ && scope_ == FilterScope::attributes)
    throw invalid("Filter policy scope MessageAttributes does not support nested filter policy");
}

void FilterPolicy::read(const json::object& object, const std::string& prefix, std::size_t depth,
                        Clause& into) {
  if (object.empty()) throw invalid_filter("Empty objects are not allowed");
  for (const auto& member : object) {
    const std::string name(member.key());
    const json::value& value = member.value();
    if (value.is_object()) {
      nested_ = true;
      read(value.get_object(), fmt::format("{}{}.", prefix, name), depth + 1, into);
    } else if (!value.is_array()) {
      throw invalid_filter(fmt::format("\"{}\" must be an object or an array", name));
    } else if (name == "$or" && lists_alternatives(value.get_array())) {
      read_choice(value.get_array(), prefix, depth, into);
    } else {
      read_key(value.get_array(), prefix + name, depth, into);
    }
  }
}

void FilterPolicy::read_key(const json::array& entries, std::string path, std::size_t depth,
                            Clause& into) {
  if (entries.empty()) throw invalid_filter("Empty arrays are not allowed");
  into.count(entries.size() * depth, 1);
  Key key{std::move(path), {}};
  std::size_t patterns = 0;
  std::size_t points = 0;
  for (const json::value& entry : entries) {
    const FilterCondition& condition = key.conditions.emplace_back(parse_filter_condition(entry));
    patterns += condition.wildcard_patterns;
    points += condition.wildcard_points;
  }
  wildcard_points_ += points * patterns;
  if (wildcard_points_ > wildcard_points_max) throw invalid_filter("Filter policy is too complex");
  into.keys.push_back(std::move(key));
}

void FilterPolicy::read_choice(const json::array& list, const std::string& prefix,
                               std::size_t depth, Clause& into) {
  std::vector<Clause> alternatives;
  std::size_t combinations = 0;
  std::size_t keys = 0;
  for (const json::value& item : list) {
    Clause& alternative = alternatives.emplace_back();
    read(item.get_object(), prefix, depth, alternative);
    combinations += alternative.complexity;
    keys = std::max(keys, alternative.key_count);
    if (combinations > complexity_max) break;
  }
  into.count(combinations, keys);
  into.choices.push_back(std::move(alternatives));
}

bool FilterPolicy::matches(const json::value& document) const {
  return root_.key_count == 0 || (document.is_object() && matches(root_, document));
}

bool FilterPolicy::matches(const Clause& clause, const json::value& document) const {
  const auto holds = [&](const auto& part) { return this->matches(part, document); };
  return std::ranges::all_of(clause.keys, holds) &&
         std::ranges::all_of(clause.choices, [&](const std::vector<Clause>& alternatives) {
           return std::ranges::any_of(alternatives, holds);
         });
}

bool FilterPolicy::matches(const Key& key, const json::value& document) const {
  if (scope_ == FilterScope::attributes && document.get_object().empty()) return false;
  std::vector<const json::value*> values;
  collect_scalars(document, key.path, values);
  return std::ranges::any_of(key.conditions, [&](const FilterCondition& condition) {
    if (values.empty()) return condition.matches_missing;
    return std::ranges::any_of(values,
                               [&](const json::value* value) { return condition.matches(*value); });
  });
}

std::string normalised_filter(std::string text) {
  if (text.size() > filter_bytes_max) return text;
  return queue::without_null_members(std::move(text), [](std::string_view path,
                                                         const json::object& object) {
    return !path.empty() &&
           std::ranges::all_of(object, [](const auto& member) { return member.value().is_null(); });
  });
}

std::vector<std::string> null_filter_keys(std::string_view text) {
  std::vector<std::string> keys;
  if (const auto document = parse_json_object(text)) collect_null_keys(*document, "", keys);
  return keys;
}

std::optional<json::value> parse_filtered_json(std::string_view text) {
  text = without_byte_order_mark(text);
  if (auto document = parse_json(text)) return document;
  const std::string_view start = trim_blanks(text).substr(0, 1);
  if (start != "{" && start != "[") return std::nullopt;
  // Each level of the deepest policy can look into an object and an array.
  constexpr std::size_t depth_max = 256;
  json::parse_options options;
  options.max_depth = depth_max + 1;
  json::error_code error;
  json::value document = json::parse(flattened_json(text, depth_max), error, {}, options);
  if (error) return std::nullopt;
  return document;
}

json::value filter_document(const queue::MessageAttributes& attributes) {
  json::object document;
  for (const auto& [name, attribute] : attributes) {
    const std::string& text = attribute.value;
    if (attribute.type == "String.Array" || queue::is_number_array(attribute)) {
      // A single number matches like an array of it.
      auto list = parse_filtered_json(text);
      const bool is_list = list && (list->is_array() || list->is_number());
      document[name] = is_list ? std::move(*list) : json::value(text);
    } else if (attribute.type.starts_with("Number")) {
      double number = 0;
      std::from_chars(text.data() + (text.starts_with('+') ? 1 : 0), text.data() + text.size(),
                      number);
      document[name] = number;
    } else if (!attribute.binary) {
      document[name] = text;
    }
  }
  return document;
}

}  // namespace canopy::topic
