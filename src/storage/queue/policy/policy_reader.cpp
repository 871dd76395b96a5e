#include "storage/queue/policy/policy_reader.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include <boost/json/serialize.hpp>
#include <boost/json/value.hpp>
#include <fmt/format.h>

#include "base/text/wildcard.hpp"
#include "storage/queue/api/arn.hpp"
#include "storage/queue/api/json_members.hpp"

namespace canopy::queue {

namespace {

namespace json = boost::json;

constexpr auto document_members = std::to_array<std::string_view>({"Version", "Id", "Statement"});
constexpr auto statement_members =
    std::to_array<std::string_view>({"Sid", "Effect", "Principal", "NotPrincipal", "Action",
                                     "NotAction", "Resource", "NotResource", "Condition"});

// Accepts a string, number or boolean, or a list of these.
std::optional<std::vector<std::string>> scalars_of(const json::value& value) {
  const json::array* list = value.if_array();
  std::vector<std::string> texts;
  for (const json::value& item :
       list != nullptr ? std::span(list->data(), list->size()) : std::span(&value, 1)) {
    if (item.is_structured() || item.is_null()) return std::nullopt;
    texts.push_back(item.is_string() ? std::string(item.get_string()) : json::serialize(item));
  }
  return texts;
}

std::optional<std::vector<PolicyStatement::Principal>> principals_of(const json::value& value) {
  json::object by_type;
  if (value.is_object())
    by_type = value.get_object();
  else
    by_type["AWS"] = value;
  std::vector<PolicyStatement::Principal> principals;
  for (const auto& member : by_type) {
    const auto names = scalars_of(member.value());
    if (!names) return std::nullopt;
    for (const std::string& name : *names) principals.push_back({std::string(member.key()), name});
  }
  return principals;
}

// Reads the element `name`, or else its negation. Returns false if neither is usable.
template <class Value, class Parse>
bool read_element(const json::object& object, const std::string& name, Parse parse,
                  PolicyStatement::Element<Value>& element) {
  for (const bool negated : {false, true}) {
    const json::value* value = object.if_contains(negated ? "Not" + name : name);
    if (value == nullptr) continue;
    if (auto values = parse(*value)) {
      element = {*std::move(values), negated};
      return true;
    }
  }
  return false;
}

bool is_valid_principal(const PolicyStatement::Principal& principal) {
  const auto& [type, name] = principal;
  if (type != "AWS") return type == "Service" || type == "Federated" || type == "CanonicalUser";
  if (name == "*" || is_account_id(name)) return true;
  const ArnFields arn = split_arn(name);
  return arn.scheme == "arn" && (arn.service == "iam" || arn.service == "sts") &&
         is_account_id(arn.account) && name.find_first_of("*?$") == std::string::npos &&
         (arn.resource == "root" || arn.resource.find('/') != std::string_view::npos);
}

}  // namespace

PolicyReader::PolicyReader(std::string_view text, const json::object& document,
                           std::span<const std::string_view> service_keys)
    : service_keys_(service_keys) {
  check_member_names(document, document_members);
  // The JSON parser keeps only one of two members with the same name, which could drop a Deny.
  if (has_repeated_members(text, document))
    report("A JSON object has two members with the same name.");
  if (const json::value* version = document.if_contains("Version")) {
    version_has_variables_ = *version == "2012-10-17";
    if (!version_has_variables_ && *version != "2008-10-17")
      report("Version must be 2012-10-17 or 2008-10-17.");
  }
}

std::optional<PolicyStatement> PolicyReader::read_statement(const json::object& object) {
  const json::value* effect = object.if_contains("Effect");
  if (effect == nullptr || (*effect != "Allow" && *effect != "Deny"))
    return malformed("Effect must be Allow or Deny.");
  PolicyStatement statement;
  statement.allow = *effect == "Allow";
  if (!read_element(object, "Principal", principals_of, statement.principals))
    return malformed("Principal is missing, or is not a string, a list or a map of these.");
  if (!read_element(object, "Action", scalars_of, statement.actions))
    return malformed("Action is missing, or is not a string or a list of strings.");
  if (!read_element(object, "Resource", scalars_of, statement.resources) &&
      object.contains("Resource"))
    return malformed("Resource is not a string or a list of strings.");
  statement.ambiguous =
      !check_member_names(object, statement_members) || !check_elements(object, statement);
  statement.resource_has_variable = !check_no_variables(statement.resources.values);
  check_names(statement);
  const json::value* conditions = object.if_contains("Condition");
  if (conditions != nullptr && !read_conditions(*conditions, statement))
    return malformed("Condition is not of the form {operator: {key: value or list}}.");
  return statement;
}

std::nullopt_t PolicyReader::malformed(std::string problem) {
  problem_ = std::move(problem);
  return std::nullopt;
}

void PolicyReader::report(std::string problem) {
  if (problem_.empty()) problem_ = std::move(problem);
}

bool PolicyReader::check_member_names(const json::object& object,
                                      std::span<const std::string_view> known) {
  return std::ranges::all_of(object, [&](const json::key_value_pair& member) {
    const std::string_view name = member.key();
    if (std::ranges::find(known, name) != known.end()) return true;
    report(fmt::format("The element {} is unknown.", name));
    return false;
  });
}

bool PolicyReader::check_elements(const json::object& object, const PolicyStatement& statement) {
  const auto check = [&](const std::string& name, const auto& element) {
    const std::size_t given = object.count(name) + object.count("Not" + name);
    if (given == 0 || (given == 1 && !element.values.empty())) return true;
    report(fmt::format("A statement takes either {0} or Not{0}, with at least one value.", name));
    return false;
  };
  return check("Principal", statement.principals) && check("Action", statement.actions) &&
         check("Resource", statement.resources);
}

// A malformed name matches nothing, which would silently disable a Deny.
void PolicyReader::check_names(const PolicyStatement& statement) {
  for (const auto& principal : statement.principals.values)
    if (!is_valid_principal(principal))
      report(fmt::format(
          "The {} principal {} is not *, an account id or an IAM ARN without wildcards.",
          principal.type, principal.name));
  for (const std::string& action : statement.actions.values)
    if (action != "*" && !matches_pattern("?*:?*", action))
      report(fmt::format("The action {} is not * or of the form service:Action.", action));
  for (const std::string& resource : statement.resources.values)
    if (!resource.starts_with('*') && !resource.starts_with("arn:"))
      report(fmt::format("The resource {} is not * or an ARN.", resource));
}

bool PolicyReader::check_no_variables(std::span<const std::string> values) {
  return !version_has_variables_ || std::ranges::all_of(values, [this](const std::string& value) {
    if (value.find("${") == std::string::npos) return true;
    report(fmt::format("The policy variable in {} is not supported.", value));
    return false;
  });
}

bool PolicyReader::read_conditions(const json::value& block, PolicyStatement& statement) {
  if (!block.is_object()) return false;
  for (const auto& by_operator : block.get_object()) {
    if (!by_operator.value().is_object()) return false;
    for (const auto& by_key : by_operator.value().get_object()) {
      const auto values = scalars_of(by_key.value());
      if (!values) return false;
      statement.conditions.push_back({std::string(by_operator.key()), lowered(by_key.key()),
                                      read_comparison(by_operator.key(), by_key.key(), *values)});
    }
  }
  return true;
}

std::optional<Comparison> PolicyReader::read_comparison(std::string_view operator_name,
                                                        std::string_view key,
                                                        const std::vector<std::string>& values) {
  const std::string folded = lowered(key);
  if (!is_global_condition_key(folded) &&
      std::ranges::find(service_keys_, folded) == service_keys_.end()) {
    report(fmt::format("The condition key {} is not supported.", key));
    return std::nullopt;
  }
  if (!check_no_variables(values)) return std::nullopt;
  auto comparison = Comparison::parse(operator_name, values);
  if (!comparison)
    report(
        fmt::format("The condition operator {} is not supported, or does not take the values [{}].",
                    operator_name, fmt::join(values, ", ")));
  return comparison;
}

}  // namespace canopy::queue
