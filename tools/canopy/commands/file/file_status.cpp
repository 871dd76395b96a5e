// file status: shows each receiver's state for a group's latest transfers.
#include <fmt/chrono.h>

#include "canopy/commands/file/daemon_env.hpp"
#include "canopy/commands/file/file_commands.hpp"
#include "canopy/output/output.hpp"
#include "canopy/output/values.hpp"
#include "common/progress_bar.hpp"
#include "files/commands/status_query.hpp"

namespace canopy::tools {
namespace {

struct FileStatusCommand : GroupCommand {
  bool verify = false;
  std::uint64_t require = 0;
};

void print_transfer(const FileTransfer& transfer) {
  const std::string title = transfer.label.empty()
                                ? rounded_size(transfer.bytes)
                                : transfer_title(transfer) + " from " + transfer.sender;
  print_line(escaped(fmt::format("{}: {}, {}{}{}", transfer.id, title,
                                 transfer.withdrawn ? "withdrawn" : to_string(transfer.state),
                                 transfer.problem.empty() ? "" : ": ", transfer.problem)));
  if (transfer.withdrawn) return;
  std::vector<std::vector<std::string>> rows{{"  HOST", "STATE", "VERIFIED", "PROBLEM"}};
  for (const ReceiverStatus& each : transfer.receivers) {
    std::string problem = each.command == CommandState::running ? "--exec has not ended" : "-";
    if (!each.problem.empty()) problem = each.problem;
    if (problem != "-" && !each.machine.empty() && each.machine != each.host)
      problem += " (on " + each.machine + ")";
    rows.push_back(
        {"  " + escaped(each.host), to_string(each.state),
         fmt::format("{} %", static_cast<int>(100 * share_of(each.done_bytes, transfer))),
         escaped(problem)});
  }
  print(transfer.receivers.empty() ? "  no running receiver has it\n" : table(rows));
}

void print_file_status(const FileStatus& found) {
  print_line(escaped(fmt::format("{} running{}{}", counted(found.hosts.size(), "receiver"),
                                 found.hosts.empty() ? "" : ": ", fmt::join(found.hosts, ", "))));
  if (found.transfers.empty()) print_line("no transfers");
  for (const FileTransfer& each : found.transfers) print_transfer(each);
  for (const FileTransfer& each : found.versions)
    print_line(
        escaped(fmt::format("{}: {} of {:%F %T} UTC, {}kept by {}", each.id, transfer_title(each),
                            fmt::gmtime(static_cast<std::time_t>(each.sent_at_ms / 1000)),
                            each.withdrawn ? "withdrawn, " : "", receiver_names(each.receivers))));
}

int run_file_status(Context& context, const FileStatusCommand& given) {
  DaemonEnv env(context, given);
  files::StatusQuery query(env, given.verify);
  ProgressBar bar;
  const files::Problem problem = env.run(query, nullptr, [&] {
    if (query.progress() < 1) bar.show("checking", query.progress());
  });
  bar.clear();
  if (problem)
    throw Failure(given.group + ": " + problem.text, static_cast<unsigned>(problem.code));
  const FileStatus found = query.status();
  // For a minute after a daemon has crashed, answers to all are reported as incomplete.
  const bool has_majority = context.client.daemon().has_majority();
  const bool is_current =
      has_majority && found.hosts.size() >= given.require &&
      (found.current || (given.require != 0 && query.is_current(found.transfers)));
  if (context.json) {
    boost::json::object result;
    put_group(result, {env.here.group, env.here.creator});
    for (auto& field : clients::file_status_json(found, escape_text, given.verify))
      result[field.key()] = std::move(field.value());
    result["current"] = is_current;
    print_json(result);
  } else {
    print_file_status(found);
    if (given.verify && is_current) print_line("all running receivers are current");
  }
  for (const std::string& warning : found.warnings) complain("warning: " + warning);
  if (!found.all_answered) complain("some receivers may not have answered in time");
  if (!has_majority)
    complain("the daemon lacks a majority of its cluster, and may miss a transfer");
  if (!given.verify || is_current) return 0;
  complain(found.hosts.size() < given.require ? fmt::format("only {} of {} receivers are running",
                                                            found.hosts.size(), given.require)
                                              : "not all receivers are current");
  return 1;
}

void declare_file_status(Command& command) {
  auto& given = command.runs(run_file_status);
  add_group(command, given.group);
  add_token(command, given);
  command.flag("--verify", given.verify,
               "Check the contents, and exit with 1 unless all are current");
  add_count(command, "--require", given.require,
            "Fewer running receivers than this are not current");
  command.footer(
      "Only receivers that are running answer, after checking the names and sizes of their files.\n"
      "The newest transfer comes first, and the kept earlier versions last.");
}

const Registration file_status_entry("file", 30, "status", declare_file_status,
                                     "Show which receivers have the latest transfers");

}  // namespace
}  // namespace canopy::tools
