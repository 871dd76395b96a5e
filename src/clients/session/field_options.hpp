// Lets the option tables read query parameters and JSON fields. Throws InvalidRequest.
#pragma once

#include "clients/options/call_options.hpp"
#include "clients/session/fields.hpp"

namespace canopy::clients {

class FieldOptions final : public CallSource {
 public:
  explicit FieldOptions(Fields& fields) : fields_(fields) {}

 private:
  Dialect dialect() const override { return in_http; }
  bool is_set(const OptionSpec& flag) override { return fields_.flag(flag.http_name); }
  std::vector<std::string> values(const OptionSpec& option) override {
    // The verb takes the entries of an array itself, because they must not be split at commas.
    const json::value* given = fields_.find(option.http_name);
    if (option.kind == OptionSpec::list && given && given->is_array()) return {};
    const auto value = option.kind == OptionSpec::numeral ? fields_.text_or_number(option.http_name)
                                                          : fields_.text(option.http_name);
    if (!value) return {};
    return {*value};
  }
  void refuse(const std::string& message) const override { throw InvalidRequest(message); }

  Fields& fields_;
};

}  // namespace canopy::clients
