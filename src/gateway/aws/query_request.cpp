#include "gateway/aws/query_request.hpp"

#include <cstdint>
#include <map>
#include <utility>

#include "base/base64.hpp"
#include "base/number.hpp"

namespace canopy::gateway {

namespace {

using Node = QueryTree::Node;

// The elements of a list, or the entries of a map, by their numbers.
std::vector<const Node*> elements_of(const Node* list) {
  if (!list) return {};
  if (const Node* member = list->child("member")) list = member;
  std::vector<std::pair<std::uint32_t, const Node*>> numbered;
  for (const Node& child : list->children)
    if (const auto number = read_decimal<std::uint32_t>(child.name))
      numbered.emplace_back(*number, &child);
  std::stable_sort(numbered.begin(), numbered.end(),
                   [](const auto& a, const auto& b) { return a.first < b.first; });
  std::vector<const Node*> elements;
  elements.reserve(numbered.size());
  for (const auto& [number, node] : numbered) elements.push_back(node);
  // A single element may go without its number.
  if (elements.empty()) elements.push_back(list);
  return elements;
}

class QueryFields {
 public:
  static constexpr bool prefers_older_names = true;
  static constexpr bool is_json = false;

  QueryFields(const Node& node, FieldErrors& errors) : node_(&node), errors_(&errors) {}

  std::optional<std::string_view> text(MemberName name) const {
    if (errors_->any()) return std::nullopt;
    const Node* node = node_->child(name.query);
    return node ? node->value : std::nullopt;
  }

  std::optional<std::int64_t> integer(MemberName name) const {
    const auto value = text(name);
    if (!value || value->empty()) return std::nullopt;
    const auto number = read_decimal<std::int64_t>(*value);
    if (!number) errors_->add(invalid_parameter(*value, name.query, "Must be an integer."));
    return number;
  }

  std::optional<bool> boolean(MemberName name) const {
    const auto value = text(name);
    if (!value || value->empty()) return std::nullopt;
    const bool yes = *value == "true" || *value == "True" || *value == "1";
    if (!yes && *value != "false" && *value != "False" && *value != "0")
      errors_->add(invalid_parameter(*value, name.query, "Must be true or false."));
    return yes;
  }

  std::optional<std::string> blob(MemberName name) const {
    const auto encoded = text(name);
    if (!encoded) return std::nullopt;
    std::string restored(*encoded);  // base64 has '+', which some do not escape
    std::replace(restored.begin(), restored.end(), ' ', '+');
    auto bytes = from_base64(restored);
    if (!bytes) errors_->add(invalid_parameter(*encoded, name.query, "Not valid base64."));
    return bytes;
  }

  std::vector<std::string> texts(MemberName name) const {
    std::vector<std::string> texts;
    for (const Node* element : elements_of(list(name)))
      if (element->value) texts.emplace_back(*element->value);
    return texts;
  }

  std::map<std::string, std::string> text_map(MemberName name,
                                              std::string_view key_name = "Name") const {
    std::map<std::string, std::string> texts;
    for (const Node* element : elements_of(list(name))) {
      const Node* key = element->child(key_name);
      const Node* value = element->child("Value");
      if (key && key->value)
        texts.insert_or_assign(std::string(*key->value),
                               std::string(value ? value->value.value_or("") : ""));
    }
    return texts;
  }

  template <class Use>
  std::size_t structures(MemberName name, Use use) const {
    std::size_t number = 0;
    for (const Node* element : elements_of(list(name)))
      if (!element->children.empty()) use(QueryFields(*element, *errors_), ++number);
    return number;
  }

  template <class Use>
  void named_structures(MemberName name, Use use) const {
    for (const Node* element : elements_of(list(name))) {
      const Node* key = element->child("Name");
      const Node* value = element->child("Value");
      if (key && key->value) {
        const Node none{};
        use(std::string(*key->value), QueryFields(value ? *value : none, *errors_));
      }
    }
  }

 private:
  const Node* list(MemberName name) const {
    if (errors_->any()) return nullptr;
    const Node* node = node_->child(name.query);
    return node ? node : node_->child(name.json);
  }

  const Node* node_;
  FieldErrors* errors_;
};

}  // namespace

Failure query_over_limit(const QueryTree& parameters, std::size_t batch_entries_max) {
  using queue::ErrorCode;
  if (!parameters.overflowed())
    return failure(
        ErrorCode::invalid_parameter_value,
        fmt::format("A parameter name can have at most {} parts.", QueryTree::depth_max));
  const std::string limit =
      fmt::format("A query request can have at most {} parameters.", QueryTree::parameters_max);
  for (const Node& list : parameters.root().children)
    if (list.name.ends_with("BatchRequestEntry") && elements_of(&list).size() > batch_entries_max)
      return failure(ErrorCode::too_many_entries_in_batch_request,
                     fmt::format("Maximum number of entries per request are {}. {}",
                                 batch_entries_max, limit));
  return failure(ErrorCode::invalid_parameter_value, limit);
}

ActionOrFailure read_query_request(std::string_view action, const QueryTree& parameters,
                                   const ReadContext& context) {
  FieldErrors errors;
  ActionReader<QueryFields> reader(QueryFields(parameters.root(), errors), context, errors);
  auto read = reader.read(action);
  if (errors.any()) return errors.take();
  if (!read) return invalid_action(action);
  return *std::move(read);
}

}  // namespace canopy::gateway
