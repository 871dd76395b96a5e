// file status: shows each receiver's state for a group's latest transfers.
#include "canopy/files/daemon_env.hpp"
#include "canopy/files/file_commands.hpp"
#include "canopy/output.hpp"
#include "canopy/values.hpp"
#include "overlay/files/status_query.hpp"

namespace canopy::tools {
namespace {

void print_transfer(const FileTransfer& transfer) {
  const std::string title = transfer.label.empty()
                                ? rounded_size(transfer.bytes)
                                : transfer_title(transfer) + " from " + transfer.sender;
  print_line(escaped(fmt::format("{}: {}, {}{}{}", transfer.id, title, to_string(transfer.state),
                                 transfer.problem.empty() ? "" : ": ", transfer.problem)));
  std::vector<std::vector<std::string>> rows{{"  HOST", "STATE", "VERIFIED", "PROBLEM"}};
  for (const ReceiverStatus& each : transfer.receivers) {
    rows.push_back(
        {"  " + escaped(each.host), to_string(each.state),
         fmt::format("{} %", static_cast<int>(100 * share_of(each.done_bytes, transfer))),
         each.problem.empty() ? "-" : escaped(each.problem)});
  }
  print(transfer.receivers.empty() ? "  no running receiver has it\n" : table(rows));
}

int show_file_status(Context& context, const GroupCommand& command) {
  DaemonEnv env(context, command);
  files::StatusQuery query(env);
  if (const files::Problem problem = env.run(query, nullptr))
    throw Failure(command.group + ": " + problem.text, static_cast<unsigned>(problem.code));
  const std::vector<std::string> hosts = query.hosts();
  if (context.json) {
    boost::json::object result;
    put_group(result, {env.here.group, env.here.creator});
    result["complete"] = !query.is_partial();
    boost::json::array& names = result["hosts"].emplace_array();
    for (const std::string& host : hosts) names.emplace_back(escaped(host));
    boost::json::array& transfers = result["transfers"].emplace_array();
    for (const FileTransfer& each : query.transfers()) transfers.push_back(transfer_json(each));
    print_json(result);
  } else {
    print_line(escaped(fmt::format("{} running{}{}", counted(hosts.size(), "receiver"),
                                   hosts.empty() ? "" : ": ", fmt::join(hosts, ", "))));
    if (query.transfers().empty()) print_line("no transfers");
    for (const FileTransfer& each : query.transfers()) print_transfer(each);
  }
  if (query.is_partial()) complain("some receivers may not have answered in time");
  return 0;
}

}  // namespace

boost::json::object transfer_json(const FileTransfer& transfer) {
  boost::json::object object{{"id", escaped(transfer.id)},
                             {"label", escaped(transfer.label)},
                             {"sender", escaped(transfer.sender)},
                             {"state", to_string(transfer.state)},
                             {"files", transfer.files},
                             {"bytes", transfer.bytes},
                             {"done_bytes", transfer.done_bytes},
                             {"moved_bytes", transfer.moved_bytes}};
  if (!transfer.problem.empty()) object["problem"] = escaped(transfer.problem);
  boost::json::array& receivers = object["receivers"].emplace_array();
  for (const ReceiverStatus& each : transfer.receivers) {
    boost::json::object row{{"host", escaped(each.host)},
                            {"state", to_string(each.state)},
                            {"done_bytes", each.done_bytes}};
    if (!each.problem.empty()) row["problem"] = escaped(each.problem);
    receivers.push_back(std::move(row));
  }
  return object;
}

std::string transfer_title(const FileTransfer& transfer) {
  return fmt::format("{} ({}, {})", transfer.label, counted(transfer.files, "file"),
                     rounded_size(transfer.bytes));
}

double share_of(std::uint64_t done_bytes, const FileTransfer& transfer) {
  if (done_bytes >= transfer.bytes) return 1;
  return static_cast<double>(done_bytes) / static_cast<double>(transfer.bytes);
}

GroupCommand::Run declare_file_status(cli::Command command) {
  command.footer("Only receivers that are running answer. The newest transfer comes first.");
  return show_file_status;
}

}  // namespace canopy::tools
