// An HTTP response of the --http listener.
#pragma once

#include <string>

#include <boost/json/serialize.hpp>

#include <canopy/error.hpp>

#include "clients/session/result.hpp"

namespace canopy::clients::web {

struct Response {
  unsigned status = 200;
  std::string_view content_type;
  std::string body;
  bool permanent = false;  // although its status invites a retry
};

inline Response to_response(const Result& result) {
  return {result.status, "application/json", json::serialize(result.body) + '\n',
          error_cause(result.error) == ErrorCause::too_many_consumers};
}

}  // namespace canopy::clients::web
