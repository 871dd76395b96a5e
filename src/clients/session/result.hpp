// The JSON result of a verb or another command, which every client protocol passes on.
#pragma once

#include <functional>
#include <string_view>

#include <boost/json/object.hpp>
#include <boost/system/error_code.hpp>

namespace canopy::clients {

namespace json = boost::json;
using boost::system::error_code;

struct Result {
  json::object body;
  unsigned status = 200;  // as in HTTP
  error_code error = {};  // if the failure is a canopy::errc

  bool ok() const noexcept { return status == 200; }
};
using ResultHandler = std::function<void(Result)>;

// Returns {"error": code, "message": message}. The message may quote any bytes.
Result failure(unsigned status, std::string_view code, std::string_view message);
// Translates a canopy::errc.
Result failure(error_code error);
// Adds to an errc::denied how the right to manage a group is obtained.
ResultHandler with_manage_remedy(ResultHandler done);

}  // namespace canopy::clients
