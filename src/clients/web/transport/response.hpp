// An HTTP response of the --http listener.
#pragma once

#include <string>

#include <boost/json/serialize.hpp>

#include "clients/session/result.hpp"

namespace canopy::clients::web {

struct Response {
  unsigned status = 200;
  std::string_view content_type;
  std::string body;
};

inline Response to_response(const Result& result) {
  return {result.status, "application/json", json::serialize(result.body) + '\n'};
}

}  // namespace canopy::clients::web
