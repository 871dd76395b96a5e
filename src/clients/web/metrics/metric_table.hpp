// The Prometheus name, type and help text of each entry in Node and Gateway counter lists.
#pragma once

#include <string>
#include <string_view>

namespace canopy::clients::web {

struct MetricInfo {
  std::string name;  // without the prefix "canopy_"
  std::string help;
  bool gauge = false;
};

// An entry "a.b" that the table does not list becomes the counter "a_b_total".
MetricInfo describe_counter(std::string_view counter);

}  // namespace canopy::clients::web
