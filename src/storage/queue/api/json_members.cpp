#include "storage/queue/api/json_members.hpp"

#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>

namespace canopy::queue {

namespace {

namespace json = boost::json;

// Counts the members of all objects in valid JSON, including those that repeat a name.
std::size_t count_members(std::string_view text) {
  std::size_t members = 0;
  bool in_string = false;
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '"') in_string = !in_string;
    if (text[i] == ':' && !in_string) ++members;
    if (text[i] == '\\') ++i;
  }
  return members;
}

// Returns whether it has removed any.
bool remove_null_members(json::value& value, std::string& path, KeepsNulls keeps) {
  bool removed = false;
  if (json::array* list = value.if_array())
    for (json::value& item : *list) removed |= remove_null_members(item, path, keeps);
  json::object* object = value.if_object();
  if (object == nullptr) return removed;
  const bool keeps_nulls = keeps != nullptr && keeps(path, *object);
  const std::size_t path_size = path.size();
  json::object rest;  // erasing in place would change the order
  for (json::key_value_pair& member : *object) {
    if (member.value().is_null() && !keeps_nulls) {
      removed = true;
      continue;
    }
    removed |= remove_null_members(member.value(), path.append("/").append(member.key()), keeps);
    path.resize(path_size);
    rest.emplace(member.key(), std::move(member.value()));
  }
  *object = std::move(rest);
  return removed;
}

}  // namespace

bool has_repeated_members(std::string_view text, const json::object& parsed) {
  return count_members(text) != count_members(json::serialize(parsed));
}

std::string without_null_members(std::string text, KeepsNulls keeps) {
  if (text.find("null") == std::string::npos) return text;
  boost::system::error_code error;
  json::value document = json::parse(text, error);
  if (!document.is_object() || has_repeated_members(text, document.get_object())) return text;
  std::string path;
  if (!remove_null_members(document, path, keeps)) return text;
  return json::serialize(document);
}

bool is_empty_policy(const std::string& text) {
  boost::system::error_code error;
  const json::value document = json::parse(without_null_members(text), error);
  return text.empty() || (document.is_object() && document.get_object().empty());
}

}  // namespace canopy::queue
