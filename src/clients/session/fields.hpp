// Typed access to the fields of a JSON object or the parameters of a query.
//
// Every function throws InvalidRequest with a message that names the field. A null value counts as
// absent. Numbers and Booleans may be given as text, as they are in a query.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

#include <boost/json/value.hpp>

#include "clients/session/result.hpp"

namespace canopy::clients {

// Thrown only while a request is being read, before it has had any effect.
class InvalidRequest : public std::runtime_error {
 public:
  explicit InvalidRequest(const std::string& message, unsigned status = 400,
                          const char* code = "invalid_request")
      : std::runtime_error(message), status_(status), code_(code) {}

  Result result() const { return failure(status_, code_, what()); }

 private:
  unsigned status_;
  const char* code_;
};

class Fields {
 public:
  // `path` locates a nested object in error messages.
  explicit Fields(json::value object, std::string path = {});
  static Fields from_json(std::string_view text);

  // Names must outlive this object.
  json::value* find(std::string_view name);
  std::optional<std::string> text(std::string_view name);
  // Also takes a whole number, as its digits.
  std::optional<std::string> text_or_number(std::string_view name);
  std::string required_text(std::string_view name);
  // Reads either the text `name` or the Base64 in `base64_name`.
  std::optional<std::string> bytes(std::string_view name, std::string_view base64_name);
  bool flag(std::string_view name);
  std::optional<std::uint64_t> number(std::string_view name, std::uint64_t min, std::uint64_t max);
  // Returns the index of the value; 0 if the field is absent.
  std::size_t choice(std::string_view name, std::initializer_list<std::string_view> choices);

  bool contains(std::string_view name) const { return object_.contains(name); }
  void set(std::string_view name, std::string_view value) { object_[name] = value; }
  // Adds the fields of `other`. One that both have must have the same value.
  void merge(const Fields& other);

  // Refuses any field that has not been asked for.
  void refuse_unknown() const;
  [[noreturn]] void refuse(std::string_view name, std::string_view problem) const;
  // `name` is not escaped, so it must not come from the client.
  std::string path_of(std::string_view name) const;

 private:
  json::object object_;
  std::string path_;
  std::vector<std::string_view> known_;
};

// For a look at JSON that another layer validates. Invalid text has no fields.
Fields fields_or_none(std::string_view text);

}  // namespace canopy::clients
