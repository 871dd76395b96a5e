#include "storage/queue/policy/policy.hpp"

#include <utility>

#include <boost/json.hpp>

#include "storage/queue/api/arn.hpp"
#include "storage/queue/api/json_members.hpp"
#include "storage/queue/policy/policy_reader.hpp"

namespace canopy::queue {

namespace {

namespace json = boost::json;

std::optional<json::object> parse_document(std::string_view text) {
  boost::system::error_code error;
  json::value value = json::parse(json::string_view(text.data(), text.size()), error);
  if (error || !value.is_object()) return std::nullopt;
  return std::move(value.get_object());
}

std::string statement_id(const json::value& statement) {
  if (!statement.is_object()) return {};
  const json::value* id = statement.get_object().if_contains("Sid");
  if (id == nullptr || !id->is_string()) return {};
  return {id->get_string().data(), id->get_string().size()};
}

// A single statement need not be in a list.
json::array statements_of(const json::object& document) {
  const json::value* statements = document.if_contains("Statement");
  if (statements == nullptr) return {};
  if (statements->is_array()) return statements->get_array();
  return json::array{*statements};
}

// One value stands for itself, as Amazon writes it.
json::value one_or_list(const std::vector<std::string>& texts) {
  if (texts.size() == 1) return json::string(texts.front());
  json::array list;
  for (const std::string& text : texts) list.emplace_back(json::string(text));
  return list;
}

}  // namespace

std::optional<Policy> Policy::parse(std::string_view text,
                                    std::span<const std::string_view> service_keys) {
  const auto document = parse_document(text);
  if (!document || !document->contains("Statement")) return std::nullopt;
  PolicyReader reader(text, *document, service_keys);
  Policy policy;
  for (const json::value& item : statements_of(*document)) {
    if (!item.is_object()) return std::nullopt;
    auto statement = reader.read_statement(item.get_object());
    if (!statement) return std::nullopt;
    policy.statements_.push_back(std::move(*statement));
  }
  policy.problem_ = reader.problem();
  return policy;
}

std::string malformed_statement(std::string_view text) {
  const auto document = parse_document(text);
  if (!document) return {};
  PolicyReader reader(text, *document, {});
  std::size_t number = 0;
  for (const json::value& item : statements_of(*document)) {
    const std::string place = "Statement " + std::to_string(++number);
    if (!item.is_object()) return place + " is not an object.";
    if (!reader.read_statement(item.get_object())) return place + ": " + reader.problem();
  }
  return {};
}

Decision Policy::evaluate(const AccessRequest& request, std::string_view resource_arn,
                          PolicyRules rules) const {
  Decision decision = Decision::implicit_deny;
  for (const PolicyStatement& statement : statements_) {
    if (!statement.applies_to(request, resource_arn, rules)) continue;
    if (!statement.allow) return Decision::explicit_deny;
    decision = Decision::allow;
  }
  return decision;
}

std::string normalised_policy(std::string text) {
  return without_null_members(std::move(text), [](std::string_view path, const json::object&) {
    return path.starts_with("/Statement/Condition/");
  });
}

std::optional<std::string> with_permission(std::string_view policy, const std::string& queue_arn,
                                           const std::string& label,
                                           const std::vector<AccountId>& accounts,
                                           const std::vector<std::string>& actions) {
  json::object document = parse_document(policy).value_or(
      json::object{{"Version", "2008-10-17"},
                   {"Id", json::string(queue_arn + "/SQSDefaultPolicy")},
                   {"Statement", json::array()}});
  json::array statements = statements_of(document);
  for (const json::value& statement : statements) {
    if (statement_id(statement) == label) return std::nullopt;
  }
  std::vector<std::string> principals;
  const ArnFields resource = split_arn(queue_arn);
  const std::string partition = "arn:" + std::string(resource.partition);
  for (const AccountId& account : accounts)
    principals.push_back(partition + ":iam::" + account + ":root");
  std::vector<std::string> named;
  for (const std::string& action : actions)
    named.push_back((resource.service == "sns" ? "SNS:" : "SQS:") + action);
  statements.push_back(json::object{{"Sid", json::string(label)},
                                    {"Effect", "Allow"},
                                    {"Principal", json::object{{"AWS", one_or_list(principals)}}},
                                    {"Action", one_or_list(named)},
                                    {"Resource", json::string(queue_arn)}});
  document["Statement"] = std::move(statements);
  return json::serialize(document);
}

std::optional<std::string> without_permission(std::string_view policy, std::string_view label) {
  auto document = parse_document(policy);
  if (!document) return std::nullopt;
  json::array kept;
  const json::array statements = statements_of(*document);
  for (const json::value& statement : statements) {
    if (statement_id(statement) != label) kept.push_back(statement);
  }
  if (kept.size() == statements.size()) return std::nullopt;
  if (kept.empty()) return std::string();
  (*document)["Statement"] = std::move(kept);
  return json::serialize(*document);
}

std::size_t statement_count(std::string_view policy) {
  const auto document = parse_document(policy);
  return document ? statements_of(*document).size() : 0;
}

}  // namespace canopy::queue
