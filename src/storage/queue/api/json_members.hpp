// The members of the JSON objects in attribute values. Pure functions.
#pragma once

#include <string>
#include <string_view>

#include <boost/json/object.hpp>

namespace canopy::queue {

// Whether the parser has dropped a member of `text` because another one has the same name.
bool has_repeated_members(std::string_view text, const boost::json::object& parsed);

// Says whether the nulls in an object stay. `path` has a slash before the name of each member that
// encloses the object.
using KeepsNulls = bool (*)(std::string_view path, const boost::json::object& object);

// Removes the members that are null, as serialisers write those that are not set. Attributes are
// stored in this form. Returns the text unchanged if it has no
// such member, repeats a member, or is no JSON object.
std::string without_null_members(std::string text, KeepsNulls keeps = nullptr);

// Whether a policy asks for nothing: it is empty, or an object without members other than nulls.
bool is_empty_policy(const std::string& text);

}  // namespace canopy::queue
