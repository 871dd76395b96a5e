#include "canopy/command.hpp"

#include <algorithm>
#include <map>
#include <tuple>

namespace canopy::tools {

namespace {

std::vector<const Registration*>& registrations() {
  static std::vector<const Registration*> all;
  return all;
}

const char* heading_of(Section section) {
  switch (section) {
    case Section::messages: return "Messages";
    case Section::files: return "Files";
    case Section::groups: return "Groups";
    case Section::gateway: return "Queues and topics";
    case Section::cluster: return "Inspecting the cluster";
    case Section::admin: break;
  }
  return "Administration";
}

}  // namespace

Command& Command::add_subcommand(const char* name, const char* help) {
  require_command();
  Command& added = subcommands_.emplace_back(command(name, help), this);
  added.take_options_of_parent();
  added.footer("");
  added.action([this, &added] { chosen_ = &added; });
  return added;
}

int Command::execute(const GlobalOptions& globals) const {
  for (const auto& step : checks_) step();
  if (chosen_) return chosen_->execute(globals);
  if (run_alone_) return run_alone_(globals.json);
  Client client(globals.daemon_addresses(), globals.reconnect);
  Context context{client, globals.json, globals.timeout()};
  if (prepare_) prepare_(context);
  return run_(context);
}

Registration::Registration(Section section, int rank, const char* name, Declare declare,
                           const char* help)
    : section_(section), rank_(rank), name_(name), declare_(declare), help_(help) {
  registrations().push_back(this);
}

Registration::Registration(const char* parent, int rank, const char* name, Declare declare,
                           const char* help)
    : Registration(Section(), rank, name, declare, help) {
  parent_ = parent;
}

void Registration::declare_all(Command& program) {
  std::ranges::sort(registrations(), {}, [](const Registration* each) {
    return std::tuple(each->parent_, each->section_, each->rank_, std::string_view(each->name_));
  });
  std::map<std::string_view, Command*> parents{{"", &program}};
  for (const Registration* each : registrations()) {
    Command* parent = parents[each->parent_];
    if (!parent) throw Failure(fmt::format("the parent of '{}' is not registered", each->name_));
    Command& command = parent->add_subcommand(each->name_, each->help_);
    if (parent == &program) {
      command.list_under(heading_of(each->section_));
      parents[each->name_] = &command;
    }
    each->declare_(command);
  }
}

}  // namespace canopy::tools
