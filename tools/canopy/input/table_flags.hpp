// Declares the options of a shared table as a command's flags, and holds what they were given.
#pragma once

#include <map>

#include "canopy/failure.hpp"
#include "clients/options/call_options.hpp"
#include "common/cli.hpp"

namespace canopy::tools {

class TableFlags final : public clients::CallSource {
 public:
  TableFlags(const char* name, clients::GroupCall call) : name_(name), call_(call) {}

  void add_to(cli::Command command) {
    for (const Spec* option : clients::options_of(call_, dialect())) {
      const std::string flag = clients::spelled(option->name, dialect());
      const auto keep = [this, option](const std::string& text) {
        values_[option] = {text};
        return std::string();
      };
      if (option->kind == Spec::flag)
        command.flag(flag, flags_[option], option->help);
      else if (option->kind == Spec::list)
        command.option(flag, values_[option], option->help)
            .repeatable()
            .value_name(option->value_name);
      else
        command.option_read_by(flag, keep, option->help).value_name(option->value_name);
    }
  }

 private:
  using Spec = clients::OptionSpec;

  clients::Dialect dialect() const override { return clients::in_command; }
  bool is_set(const Spec& flag) override { return flags_[&flag]; }
  std::vector<std::string> values(const Spec& option) override { return values_[&option]; }
  void refuse(const std::string& message) const override {
    throw UsageError(name_ + ": " + message);
  }

  const std::string name_;
  const clients::GroupCall call_;
  std::map<const Spec*, bool> flags_;
  std::map<const Spec*, std::vector<std::string>> values_;
};

}  // namespace canopy::tools
