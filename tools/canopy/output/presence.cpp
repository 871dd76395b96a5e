#include "canopy/output/presence.hpp"

#include <boost/json/array.hpp>
#include <fmt/format.h>

#include "canopy/output/values.hpp"

namespace canopy::tools {

namespace json = boost::json;

namespace {

using MemberNames = std::vector<MemberName>;

// "+2: b and 1 more", or nothing.
std::string changes_text(char sign, const MemberNames& names, std::uint64_t more) {
  if (names.empty() && more == 0) return "";
  std::string text = fmt::format("{}{}", sign, static_cast<std::uint64_t>(names.size()) + more);
  for (const MemberName& name : names) text += (&name == &names[0] ? ": " : ", ") + name.name;
  if (!names.empty() && more != 0) text += fmt::format(" and {} more", more);
  return text;
}

json::array list_of(const MemberNames& names) {
  json::array list;
  for (const MemberName& name : names)
    list.push_back(json::object{{"id", name.id.to_hex()}, {"name", name.name}});
  return list;
}

}  // namespace

std::string member_count_text(std::uint64_t members, bool complete) {
  return fmt::format("{}{} member{}", complete ? "" : "about ", members, members == 1 ? "" : "s");
}

std::string text_of(const Presence& presence) {
  const std::string joined = changes_text('+', presence.joined, presence.more_joined);
  const std::string left = changes_text('-', presence.left, presence.more_left);
  std::string text = member_count_text(presence.members, presence.complete);
  if (joined.empty() && left.empty()) return text;
  return fmt::format("{} ({}{}{})", text, joined, joined.empty() || left.empty() ? "" : "; ", left);
}

void put_presence(json::object& object, const Presence& presence) {
  object["members"] = presence.members;
  object["complete"] = presence.complete;
  object["joined"] = list_of(presence.joined);
  object["left"] = list_of(presence.left);
  object["more_joined"] = presence.more_joined;
  object["more_left"] = presence.more_left;
}

}  // namespace canopy::tools
