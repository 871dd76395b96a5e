// The endpoints that need no signature: /health, and those that scripts written for LocalStack
// poll.
#pragma once

#include <optional>
#include <string_view>

#include "io/http/http_request.hpp"
#include "storage/partition/service.hpp"

namespace canopy::gateway {

// Returns nothing if the path is not a status endpoint.
std::optional<Answer> answer_status(std::string_view path, const Service& service);

}  // namespace canopy::gateway
