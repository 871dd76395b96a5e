// An error of the SNS API. Validation throws it before anything is changed, and the code that
// dispatches the request turns it into the response.
#pragma once

#include <cstdint>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>

namespace canopy::topic {

class Rejection : public std::runtime_error {
 public:
  Rejection(std::string code, const std::string& message, std::uint16_t status = 400)
      : std::runtime_error(message), code_(std::move(code)), status_(status) {}

  const std::string& code() const noexcept { return code_; }
  std::uint16_t status() const noexcept { return status_; }

 private:
  std::string code_;
  std::uint16_t status_;
};

inline constexpr std::string_view invalid_prefix = "Invalid parameter: ";

inline Rejection invalid(std::string_view what) {
  return {"InvalidParameter", std::string(invalid_prefix).append(what)};
}

inline Rejection no_value(std::string_view parameter) {
  return invalid(std::string(parameter) + " Reason: no value for required parameter");
}

inline Rejection unsupported(std::string_view feature) {
  return invalid(std::string(feature) + " is not supported by Canopy");
}

inline Rejection not_found(const std::string& kind) {
  return {"NotFound", kind + " does not exist", 404};
}

inline Rejection unavailable(const std::string& reason) {
  return {"ServiceUnavailable", "The service is temporarily unavailable: " + reason, 503};
}

inline Rejection missing_member(const std::string& path) {
  return {"ValidationError", "1 validation error detected: Value null at '" + path +
                                 "' failed to satisfy constraint: Member must not be null"};
}

// Runs `check`, and names the parameter Attributes in its InvalidParameter errors.
template <class Check>
void within_attributes(Check check) {
  try {
    check();
  } catch (const Rejection& rejection) {
    const std::string message = rejection.what();
    if (!message.starts_with(invalid_prefix)) throw;
    throw invalid("Attributes Reason: " + message.substr(invalid_prefix.size()));
  }
}

}  // namespace canopy::topic
