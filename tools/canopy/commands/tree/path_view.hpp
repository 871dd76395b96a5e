// The way that a name's messages take, as `canopy tree` shows it.
#pragma once

#include "canopy/daemon/context.hpp"

namespace canopy::tools {

class PathView {
 public:
  // Asks the daemon. The view is empty if that refuses the question.
  PathView(Context& context, const std::string& group);

  // Whether a pattern, queue group or log gets the name.
  bool has_matches() const;
  std::string text() const;
  // Adds the field `path`, unless the view is empty.
  void add_to(boost::json::object& object) const;
  std::string routes_text() const { return field("routes_text"); }

 private:
  std::string field(std::string_view name) const;

  boost::json::object path_;
};

}  // namespace canopy::tools
