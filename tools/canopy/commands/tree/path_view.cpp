#include "canopy/commands/tree/path_view.hpp"

#include <algorithm>

#include "common/escaped.hpp"

namespace canopy::tools {
namespace {

struct MatchKind {
  std::string_view field;
  std::string_view what;
  std::string_view how;
};
constexpr MatchKind match_kinds[] = {
    {"routed_patterns", "pattern", "straight from the publisher"},
    {"tree_patterns", "pattern", "through a tree"},
    {"queue_groups", "queue group", "straight from the publisher to one member"},
    {"logs", "durable group", "stored, because its subjects match"}};

}  // namespace

PathView::PathView(Context& context, const std::string& group) {
  try {
    path_ = call_verb(context, "path", group_of(context, group), "", {});
  } catch (const Failure& failure) {
    if (failure.disconnected()) throw;
  }
}

std::string PathView::field(std::string_view name) const {
  return std::string(path_.at(name).as_string());
}

bool PathView::has_matches() const {
  return !path_.empty() && std::ranges::any_of(match_kinds, [this](const MatchKind& kind) {
    return !path_.at(kind.field).as_array().empty();
  });
}

std::string PathView::text() const {
  std::string out = fmt::format("path: {}\n", field("path_text"));
  for (const MatchKind& kind : match_kinds)
    for (const boost::json::value& name : path_.at(kind.field).as_array())
      out += fmt::format("  {} {}: {}\n", kind.what, escaped(name.as_string()), kind.how);
  return out;
}

void PathView::add_to(boost::json::object& object) const {
  if (!path_.empty()) object["path"] = path_;
}

}  // namespace canopy::tools
