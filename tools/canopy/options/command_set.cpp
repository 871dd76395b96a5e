#include "canopy/options/command_set.hpp"

namespace canopy::tools {

cli::Command CommandSet::add(const char* name, const char* help,
                             const std::function<void()>& finish,
                             std::optional<cli::Command> parent) {
  cli::Command command = (parent ? *parent : line_).command(name, help);
  if (!parent) command.list_under(section_);
  command.take_options_of_parent();
  command.footer("");
  command.action(finish);
  return command;
}

void CommandSet::add_group_command(const char* name, const char* help,
                                   GroupCommand::Run (*declare)(cli::Command),
                                   std::optional<cli::Command> parent) {
  const auto given = std::make_shared<GroupCommand>();
  const auto finish = [this, given] {
    parse_group(given->group);
    given->token = presented_token(token_file_);
    arguments_.command = *given;
  };
  const cli::Command command = add(name, help, finish, parent);
  add_group(command, given->group);
  add_token_option(command, token_file_);
  given->run = declare(command);
}

void CommandSet::add_group(cli::Command command, std::string& group) {
  command.option("group", group, "NAME or NAME@CREATOR").required().value_name("GROUP");
}

}  // namespace canopy::tools
