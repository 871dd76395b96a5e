#include "gateway/aws/topic_protocol.hpp"

#include <algorithm>
#include <array>

#include <boost/json/serialize.hpp>

#include "gateway/aws/answers.hpp"
#include "gateway/aws/xml_writer.hpp"
#include "storage/topic/api/rejection.hpp"

namespace canopy::gateway {

namespace {

using QueryNode = QueryTree::Node;

boost::json::value query_value(const QueryNode& node);

boost::json::object query_structure(const QueryNode& node) {
  boost::json::object members;
  for (const QueryNode& child : node.children) members[child.name] = query_value(child);
  return members;
}

boost::json::array query_list(const QueryNode& members) {
  // Decimal numbers sort by their length first.
  std::map<std::pair<std::size_t, std::string_view>, const QueryNode*> sorted;
  for (const QueryNode& member : members.children)
    sorted[{member.name.size(), member.name}] = &member;
  boost::json::array list;
  for (const auto& [number, member] : sorted) list.push_back(query_value(*member));
  return list;
}

boost::json::object query_map(std::string_view name, const QueryNode& entries) {
  boost::json::object map;
  for (const QueryNode& entry : entries.children) {
    const bool has_name = entry.child("Name") != nullptr;
    const QueryNode* key = entry.child(has_name ? "Name" : "key");
    if (key == nullptr && name == "Attributes") key = entry.child("name");
    const QueryNode* value = entry.child(has_name ? "Value" : "value");
    if (key == nullptr || !key->value) throw topic::invalid("A map entry has no key");
    map[*key->value] = value == nullptr ? boost::json::value("") : query_value(*value);
  }
  return map;
}

boost::json::value query_value(const QueryNode& node) {
  if (node.children.empty()) return boost::json::string(node.value.value_or(""));
  if (const QueryNode* members = node.child("member")) return query_list(*members);
  if (const QueryNode* entries = node.child("entry")) return query_map(node.name, *entries);
  return query_structure(node);
}

void write_topic_element(XmlWriter& writer, std::string_view name,
                         const boost::json::value& value) {
  if (value.is_string()) return writer.text(name, value.get_string());
  if (value.is_primitive()) return writer.text(name, boost::json::serialize(value));
  writer.open(name);
  if (value.is_array()) {
    for (const auto& item : value.get_array()) write_topic_element(writer, "member", item);
  } else if (name == "Attributes") {
    for (const auto& entry : value.get_object())
      write_topic_element(writer, "entry", {{"key", entry.key()}, {"value", entry.value()}});
  } else {
    for (const auto& member : value.get_object())
      write_topic_element(writer, member.key(), member.value());
  }
  writer.close(name);
}

}  // namespace

boost::json::object topic_parameters(const QueryTree& query) {
  return query_structure(query.root());
}

std::string topic_response_xml(std::string_view action, const boost::json::object& members,
                               std::string_view request_id) {
  std::string xml;
  XmlWriter writer(xml);
  for (const auto& member : members) write_topic_element(writer, member.key(), member.value());
  const bool has_result = action.starts_with("Get") || action.ends_with("Resource");
  return wrap_in_xml(action, sns_namespace, xml, has_result, request_id);
}

bool is_mobile_action(std::string_view action) {
  constexpr auto words = std::to_array<std::string_view>(
      {"SMS", "PhoneNumber", "Platform", "Endpoint", "OriginationNumbers"});
  return std::ranges::any_of(words, [action](std::string_view word) {
    return action.find(word) != std::string_view::npos;
  });
}

}  // namespace canopy::gateway
