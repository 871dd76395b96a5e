// Reads the "name=value" options of one call, with the parsers of the programs. Functions throw
// CallError.
#pragma once

#include <canopy/message.hpp>

#include "base/options/option_table.hpp"
#include "c_api/call.hpp"
#include "clients/options/call_options.hpp"

namespace canopy::c_api {

class Options final : public clients::CallSource {
 public:
  // `given` may be null.
  explicit Options(const char* const* given);

  std::vector<std::string> all(std::string_view name);
  std::optional<std::string> text(std::string_view name);
  // `parse` returns a std::optional, and `forms` says what it accepts.
  template <class Parse>
  auto parsed(std::string_view name, const Parse& parse, std::string_view forms) {
    const auto given = text(name);
    decltype(parse(*given)) value;
    if (given) value = parse(*given);
    if (given && !value)
      refuse(name, "'" + *given + "' is not allowed: give " + std::string(forms));
    return value;
  }
  // Leaves the value alone if the option is not given.
  template <class T>
  void read(std::string_view name, T& value) {
    value = parsed(name, OptionValue<T>::parse, OptionValue<T>::what).value_or(value);
  }
  bool flag(std::string_view name);
  std::optional<std::uint64_t> size(std::string_view name);
  Headers headers();
  // From "token" or "token-file".
  std::string token();

  // Refuses the options that nobody has asked for.
  void finish() const;
  // Instead of finish(), passes them to a table.
  void apply_to(OptionTable& table) const;
  bool empty() const noexcept { return rest_.empty(); }
  bool has(std::string_view name) const;
  [[noreturn]] static void refuse(std::string_view name, const std::string& problem);

 private:
  clients::Dialect dialect() const override { return clients::in_c; }
  bool is_set(const clients::OptionSpec& option) override { return flag(option.name); }
  std::vector<std::string> values(const clients::OptionSpec& option) override;
  void refuse(const std::string& message) const override;

  OptionInputs::Pairs rest_;
  std::vector<std::string_view> known_;
};

}  // namespace canopy::c_api
