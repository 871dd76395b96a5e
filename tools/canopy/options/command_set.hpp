// What the files that declare the commands of `canopy` have in common.
#pragma once

#include <functional>
#include <memory>
#include <optional>

#include "canopy/arguments.hpp"
#include "common/cli.hpp"

namespace canopy::tools {

// Some commands, and the variables that their options fill. The action of the command that was
// given stores it in `arguments_`. A set must outlive the parsing.
class CommandSet {
 public:
  CommandSet(cli::Command line, Arguments& arguments) : line_(line), arguments_(arguments) {}
  virtual ~CommandSet() = default;
  CommandSet(const CommandSet&) = delete;
  CommandSet& operator=(const CommandSet&) = delete;

 protected:
  // The heading in --help for the commands that are added next.
  void section(const char* heading) { section_ = heading; }
  cli::Command add(const char* name, const char* help, const std::function<void()>& finish,
                   std::optional<cli::Command> parent = {});
  // For a command that takes a group and a token, and whose file declares the rest.
  void add_group_command(const char* name, const char* help,
                         GroupCommand::Run (*declare)(cli::Command),
                         std::optional<cli::Command> parent = {});
  static void add_group(cli::Command command, std::string& group);

  cli::Command line_;
  Arguments& arguments_;
  std::string token_file_;

 private:
  const char* section_ = "";
};

std::unique_ptr<CommandSet> message_commands(cli::Command line, Arguments& arguments);
std::unique_ptr<CommandSet> group_commands(cli::Command line, Arguments& arguments);
std::unique_ptr<CommandSet> gateway_commands(cli::Command line, Arguments& arguments);
std::unique_ptr<CommandSet> cluster_commands(cli::Command line, Arguments& arguments);

}  // namespace canopy::tools
