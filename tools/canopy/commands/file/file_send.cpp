// file send, activate and withdraw: change what a group's receivers have, and say who has it.
#include "canopy/commands/file/daemon_env.hpp"
#include "canopy/commands/file/file_commands.hpp"
#include "canopy/output/output.hpp"
#include "canopy/output/values.hpp"
#include "common/progress_bar.hpp"
#include "files/commands/dry_run.hpp"
#include "files/commands/version_jobs.hpp"
#include "files/host/disk.hpp"

namespace canopy::tools {
namespace {

struct FileSendCommand : GroupCommand {
  SendFilesOptions options;
  std::string version;  // to activate
};

struct FileWithdrawCommand : GroupCommand {
  WithdrawFilesOptions options;
};

void print_changes(const FileTransfer& transfer) {
  for (const FileChange& change : transfer.changes)
    print_line(escaped(fmt::format("{:8}{}", to_string(change.kind), change.path)));
  print_line(escaped(fmt::format(
      "would send {}: {}", transfer_title(transfer),
      transfer.version.empty()
          ? "no running receiver has a version to compare with"
          : counted(transfer.changes.size(), "difference") + " from " + transfer.version)));
}

void print_sent(const FileTransfer& transfer, double seconds) {
  std::vector<ReceiverStatus> holders = transfer.receivers;
  std::erase_if(holders, [](const auto& each) { return each.state != TransferState::complete; });
  if (holders.empty()) return;
  const std::string receivers = counted(holders.size(), "receiver");
  print_line(escaped(transfer.version.empty()
                         ? fmt::format("sent {} to {} in {:.1f} s, moving {}: {}",
                                       transfer_title(transfer), receivers, seconds,
                                       rounded_size(transfer.moved_bytes), receiver_names(holders))
                         : fmt::format("activated version {} of {} on {} in {:.1f} s: {}",
                                       transfer.version, transfer_title(transfer), receivers,
                                       seconds, receiver_names(holders))));
}

void complain_of_receivers(const FileTransfer& transfer, bool awaits_commands) {
  for (const ReceiverStatus& each : transfer.receivers) {
    const std::string where =
        each.machine.empty() || each.machine == each.host ? "" : " (on " + each.machine + ")";
    if (each.problem == files::still_installing)
      complain(fmt::format("{} {}{}", each.host, each.problem, where));
    else if (each.state != TransferState::complete)
      complain(fmt::format(
          "{} lacks the files: {}{}", each.host,
          each.problem.empty() ? "it had verified " + rounded_size(each.done_bytes) : each.problem,
          where));
    else if (each.command == CommandState::failed)
      complain(fmt::format("{} has the files, but {}{}", each.host, each.problem, where));
    else if (each.command == CommandState::running)
      complain(fmt::format("{} has the files, but its --exec has not ended{}", each.host, where));
    else if (each.command == CommandState::unknown && awaits_commands)
      complain(fmt::format("{} has the files, but the state of its --exec is unknown", each.host));
  }
}

// Hosts that lose the same share a line.
void complain_of_losses(const FileTransfer& transfer, const SendFilesOptions& options) {
  std::map<std::string, std::vector<ReceiverStatus>> hosts;
  for (const ReceiverStatus& each : transfer.receivers) {
    if (options.dry_run && !each.problem.empty())
      hosts["cannot say what would be lost: " + each.problem].push_back(each);
    if (each.lost_count == 0) continue;
    std::string text =
        fmt::format("discarded what it had added or changed: {}", fmt::join(each.lost, ", "));
    if (each.lost_count > each.lost.size())
      text += fmt::format(" and {} more", each.lost_count - each.lost.size());
    hosts[text].push_back(each);
  }
  for (const auto& [text, some] : hosts)
    complain(fmt::format("warning: {} {}", receiver_names(some), text));
}

boost::json::object result_json(const DaemonEnv& env, const FileTransfer& transfer,
                                const files::Problem& problem, bool all_commands) {
  boost::json::object result = transfer_json(transfer, all_commands);
  put_group(result, {env.here.group, env.here.creator});
  if (problem)
    result["error"] = {{"code", static_cast<int>(problem.code)},
                       {"message", escaped(problem.text)}};
  return result;
}

using MakeSender = std::function<std::unique_ptr<files::Job>(files::Env&, const TransferHandler&)>;

// `options` say how to wait and what to print, also for an activation.
int run_sender(Context& context, const GroupCommand& command, const SendFilesOptions& options,
               const MakeSender& make) {
  DaemonEnv env(context, command);
  ProgressBar bar;
  MonoTime started = env.now();
  const MonoTime explain_at = started + std::chrono::seconds(1);
  std::string awaited;
  const auto sender = make(env, [&](const FileTransfer& transfer) {
    if (transfer.state == TransferState::running) {
      awaited.clear();
      bar.show(options.dry_run ? "reading" : "sending", share_of(transfer.done_bytes, transfer));
    }
    if (transfer.state != TransferState::waiting) return;
    if (transfer.label.empty()) return bar.show("listing", 0);
    if (env.now() < explain_at || transfer.receivers.size() >= options.require) return;
    started = env.now();
    const std::string text =
        fmt::format("waiting for receivers: {} of {} run `canopy file receive`",
                    transfer.receivers.size(), options.require);
    bar.clear();
    if (std::exchange(awaited, text) != text) complain(text);
  });
  files::Problem problem = env.run(*sender, options.dry_run ? nullptr : "send");
  bar.clear();
  if (problem.code == errc::timed_out && !awaited.empty()) problem.text += " while " + awaited;
  const FileTransfer transfer = sender->transfers().front();
  const double seconds = std::chrono::duration<double>(env.now() - started).count();
  if (context.json) {
    boost::json::object result = result_json(env, transfer, problem, options.wait_for_commands);
    result["seconds"] = seconds;
    if (options.dry_run) result.emplace("changes", boost::json::array());
    print_json(result);
  } else if (options.dry_run && !problem) {
    print_changes(transfer);
  } else {
    print_sent(transfer, seconds);
  }
  for (const std::string& warning : transfer.warnings) complain("warning: " + warning);
  complain_of_losses(transfer, options);
  if (!options.dry_run) complain_of_receivers(transfer, options.wait_for_commands);
  if (problem) complain(problem.text);
  return problem ? 1 : 0;
}

void declare_installation(Command& command, SendFilesOptions& options) {
  add_count(command, "--require", options.require,
            "Wait for this many receivers first (default 1)");
  command.flag("--wait-exec", options.wait_for_commands,
               "Also wait for each receiver's --exec, and fail if it does");
  command.flag("--discard-changes", options.discard_changes,
               "Overwrite what hosts have added or changed, and with --replace delete it");
}

int run_file_send(Context& context, const FileSendCommand& given) {
  SendFilesOptions options = given.options;
  return run_sender(context, given, options, [&](files::Env& env, const TransferHandler& show) {
    options.on_progress = show;
    return files::make_send_job(env, files::open_source(options), options);
  });
}

void declare_file_send(Command& command) {
  auto& given = command.runs(run_file_send);
  add_group(command, given.group);
  add_token(command, given);
  command.option("paths", given.options.paths, "Files and directories")
      .required()
      .value_name("PATH");
  declare_installation(command, given.options);
  command.flag("--replace", given.options.replace,
               "Swap each directory in one step, deleting the files of earlier transfers");
  command.option("--exclude", given.options.exclude, "Neither send nor delete matching paths")
      .repeatable()
      .value_name("PATTERN");
  command.flag("--copy-links", given.options.copy_links, "Send what symbolic links point to");
  command.flag("--unsafe-links", given.options.unsafe_links,
               "Send links that are absolute or lead outside");
  command.flag("--times", given.options.times, "Copy modification times");
  command.flag("--sparse", given.options.sparse,
               "Turn blocks of zeros into holes, and do not send them");
  command.flag("--dry-run", given.options.dry_run,
               "Only list the differences from the latest version");
  const auto read_rate = [&given](const std::string& text) {
    const auto rate = files::parse_rate(text);
    given.options.bytes_per_second = rate.value_or(0);
    return rate && (*rate == 0 || *rate >= files::bytes_per_second_min)
               ? ""
               : "give a whole number of at least 32KiB, such as 500KiB or 20MiB, or 0 for no "
                 "limit";
  };
  command.option_read_by("--bwlimit", read_rate, "Send at most this much a second, such as 20MiB")
      .value_name("RATE");
  command.footer(
      "Each PATH arrives under its last component. Blocks that the receivers already have are\n"
      "not sent again. The command waits until every receiver has verified and synced the files,\n"
      "or until --timeout. It exits with 0 only if all have them, and names those that do not.\n\n"
      "What a host has added or changed stays in place. If that keeps a sent file out, the host\n"
      "is not current, and the status is 1.\n"
      "Receivers accept --replace only with --allow-replace, and --unsafe-links only with\n"
      "--allow-unsafe-links.");
}

const Registration file_send_entry("file", 10, "send", declare_file_send,
                                   "Send files and directories to a group's receivers");

int run_file_activate(Context& context, const FileSendCommand& given) {
  return run_sender(context, given, given.options,
                    [&](files::Env& env, const TransferHandler& show) {
                      return std::make_unique<files::Activation>(
                          env, ActivateFilesOptions{given.version,
                                                    given.options.require,
                                                    {},
                                                    show,
                                                    given.options.wait_for_commands,
                                                    given.options.discard_changes});
                    });
}

void declare_file_activate(Command& command) {
  auto& given = command.runs(run_file_activate);
  add_group(command, given.group);
  add_token(command, given);
  command
      .option("version", given.version,
              "A transfer's id, or a name for the version before its latest")
      .value_name("VERSION");
  declare_installation(command, given.options);
  command.footer(
      "Without VERSION, it undoes the group's latest transfer. Running it again undoes that in\n"
      "turn if it has succeeded, and otherwise tries the same version again. Receivers need\n"
      "--keep, and one that lacks the version fetches it from the others. `canopy file status`\n"
      "lists the kept versions.");
}

const Registration file_activate_entry("file", 40, "activate", declare_file_activate,
                                       "Return all receivers to a version that they keep");

int run_file_withdraw(Context& context, const FileWithdrawCommand& given) {
  DaemonEnv env(context, given);
  files::Withdrawal withdrawal(env, given.options);
  const files::Problem problem = env.run(withdrawal, nullptr);
  if (problem) throw Failure(problem.text, static_cast<unsigned>(problem.code));
  const std::vector<FileTransfer> all = withdrawal.transfers();
  boost::json::object result = result_json(env, all.front(), problem, false);
  boost::json::array& ids = result["withdrawn_ids"].emplace_array();
  for (const FileTransfer& each : all) {
    ids.emplace_back(each.id);
    if (!context.json)
      print_line(escaped(fmt::format("withdrew {}: {}", each.id, transfer_title(each))));
  }
  if (context.json) print_json(result);
  return 0;
}

void declare_file_withdraw(Command& command) {
  auto& given = command.runs(run_file_withdraw);
  add_group(command, given.group);
  add_token(command, given);
  command.option("transfer", given.options.transfer, "A transfer's id or name")
      .required()
      .value_name("TRANSFER");
  command.footer(
      "No receiver fetches or repairs the transfer any more, or runs its --exec. Files that are\n"
      "installed stay; `canopy file activate` goes back to the version before.");
}

const Registration file_withdraw_entry("file", 50, "withdraw", declare_file_withdraw,
                                       "Stop receivers from fetching or repairing a transfer");

}  // namespace
}  // namespace canopy::tools
