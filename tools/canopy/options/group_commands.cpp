// The options of the commands that create, change and inspect groups.
#include "base/list_text.hpp"
#include "canopy/commands/groups/retention.hpp"
#include "canopy/failure.hpp"
#include "canopy/input/table_flags.hpp"
#include "canopy/options/command_set.hpp"
#include "canopy/output/output.hpp"

namespace canopy::tools {

GroupCommand::Run declare_history(cli::Command command);

namespace {

class GroupCommands final : public CommandSet {
 public:
  GroupCommands(cli::Command line, Arguments& arguments) : CommandSet(line, arguments) {
    section("Groups");
    cli::Command command = add("create", "Create a group with a delivery mode and an access list",
                               [this] { finish_create(); });
    add_group(command, create_.group);
    create_flags_.add_to(command);
    add_allow_options(command, create_.access);
    add_token_option(command, token_file_);
    command.footer(
        std::string(
            "best-effort  Each publisher's order is kept. A long outage may lose messages.\n"
            "ordered      All subscribers get the same messages in the same order. Missing "
            "messages\n"
            "             are retransmitted, or reported as a gap.\n"
            "durable      Ordered, and stored for replay by a gateway with --data or --storage.\n\n"
            "By default anyone may publish and join, and this daemon manages the group.\n") +
        who_footer);

    command = add("access", "Show or change the access list of a created group",
                  [this] { finish_access(); });
    add_group(command, access_.group);
    add_allow_options(command, access_.changes);
    add_deny_options(command, access_.changes);
    add_token_option(command, token_file_);
    command.footer(
        std::string("Without options, prints the list. Changing it needs the right to manage.\n") +
        who_footer);

    command = add("delete", "Delete a created group and end its subscriptions",
                  [this] { finish_delete(); });
    add_group(command, delete_.group);
    add_token_option(command, token_file_);
    command.footer(
        "Needs the right to manage. The group cannot be joined until it is created again.");

    command = add("groups", "List the daemon's groups, or with --all the cluster's", [this] {
      if (groups_.all) groups_.token = presented_token(token_file_);
      arguments_.command = groups_;
    });
    command.option("prefix", groups_.prefix, "List only the names that begin like this")
        .value_name("PREFIX");
    command.flag("--all", groups_.all, "List every created group, with the size of durable ones");
    add_token_option(command, token_file_);
    command.footer(
        "Without --all, it lists the groups that the daemon subscribes to, forwards or is the\n"
        "root of. With --all, the exit status is 1 if the list is incomplete. The size and the\n"
        "consumers of a durable group need the right to join it.");

    command = add("tree", "Draw a group's multicast tree, with members marked *",
                  [this] { finish_tree(); });
    add_group(command, tree_.group);
    add_token_option(command, token_file_);
    command.flag("--dot", tree_.dot, "Print in Graphviz DOT format");
    command.footer(
        "Shows each peer's depth, its measured round trips to its parent and from the root,\n"
        "and whether it only forwards. Needs the same rights as `canopy members`.\n"
        "\n"
        "For a name that only patterns or queue groups get, it shows their path instead. The exit\n"
        "status is then 1, as there is no tree.\n"
        "\n"
        "A busy group has a relay plan: its data is cut into stripes, which travel over trees\n"
        "of their own. These are shown below the multicast tree, with one line for each peer\n"
        "that sends the stripe. Its arrow points to the peers that get it. A [zone] marks\n"
        "where it enters another zone. Then follow the copies of the stream that each peer\n"
        "sends, the zones, and the peers outside the plan, which get everything from their\n"
        "parent in the multicast tree. A source shown as ? changed or could not be read.\n"
        "\n"
        "--json gives `stripes` (0 without a plan), and each peer's `copies` and `sources`: a\n"
        "peer id or null for each stripe, or an empty list for the root and outside the plan.\n"
        "--dot gives each stripe a colour, and then draws the multicast tree dotted.");

    command = add("members", "Count the members of a group", [this] {
      parse_group(members_.group);
      members_.token = presented_token(token_file_);
      arguments_.command = members_;
    });
    add_group(command, members_.group);
    add_token_option(command, token_file_);
    command.flag("--watch", members_.watch, "Poll every second and print each change");
    command.footer(
        "A member is a daemon with at least one subscriber. The count is marked \"about\" for a\n"
        "few seconds after the tree changes shape, and for a minute after a peer is lost.\n"
        "If joining is restricted, you need the right to join, or to be listed as a publisher\n"
        "or manager. Use `canopy join --presence` to follow arrivals and departures.");

    add_group_command("history", "Show a durable group's stored range, limits and consumers",
                      declare_history);
    add_group_command("retention", "Change how long and how much a durable group keeps",
                      declare_retention);
    add_group_command("purge", "Remove a durable group's messages, and keep its consumers",
                      declare_purge);
  }

 private:
  void finish_create() {
    parse_group(create_.group);
    const clients::CreateChoices chosen = clients::read_create(create_flags_);
    create_.mode = static_cast<wire::GroupMode>(chosen.options.mode);
    create_.max_age = chosen.max_age;
    create_.max_size = chosen.max_size;
    create_.subjects = chosen.options.subjects;
    warn_about("--subjects", subjects_warning(create_.subjects));
    create_.flow = chosen.flow;
    check(create_.access);
    create_.token = presented_token(token_file_);
    arguments_.command = create_;
  }

  void finish_access() {
    parse_group(access_.group);
    check(access_.changes);
    access_.token = presented_token(token_file_);
    arguments_.command = access_;
  }

  void finish_delete() {
    parse_group(delete_.group);
    delete_.token = presented_token(token_file_);
    arguments_.command = delete_;
  }

  // Groups are looked at here, so that a mistake shows before a daemon is asked.
  void finish_tree() {
    parse_group(tree_.group);
    if (arguments_.json && tree_.dot) throw UsageError("tree: give one of --json and --dot");
    tree_.token = presented_token(token_file_);
    arguments_.command = tree_;
  }

  TableFlags create_flags_{"create", clients::GroupCall::create};
  CreateCommand create_;
  AccessCommand access_;
  DeleteCommand delete_;
  GroupsCommand groups_;
  TreeCommand tree_;
  MembersCommand members_;
};

}  // namespace

std::unique_ptr<CommandSet> group_commands(cli::Command line, Arguments& arguments) {
  return std::make_unique<GroupCommands>(line, arguments);
}

}  // namespace canopy::tools
