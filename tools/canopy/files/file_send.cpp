// file send: distributes files and directories, and says who has them.
#include "canopy/files/daemon_env.hpp"
#include "canopy/files/file_commands.hpp"
#include "canopy/output.hpp"
#include "canopy/values.hpp"
#include "common/progress_bar.hpp"
#include "common/whole_number.hpp"
#include "overlay/files/host/disk.hpp"
#include "overlay/files/sender.hpp"

namespace canopy::tools {
namespace {

void print_sent(const FileTransfer& transfer, double seconds) {
  std::vector<std::string> holders;
  for (const ReceiverStatus& each : transfer.receivers)
    if (each.state == TransferState::complete) holders.push_back(each.host);
  if (holders.empty()) return;
  print_line(
      escaped(fmt::format("sent {} to {} in {:.1f} s, moving {}: {}", transfer_title(transfer),
                          counted(holders.size(), "receiver"), seconds,
                          rounded_size(transfer.moved_bytes), fmt::join(holders, ", "))));
}

void complain_of_lacking(const FileTransfer& transfer) {
  for (const ReceiverStatus& each : transfer.receivers) {
    if (each.state == TransferState::complete) continue;
    complain(fmt::format(
        "{} lacks the files: {}", each.host,
        each.problem.empty() ? "it had verified " + rounded_size(each.done_bytes) : each.problem));
  }
}

int send_files(Context& context, const GroupCommand& command, SendFilesOptions options) {
  DaemonEnv env(context, command);
  ProgressBar bar;
  MonoTime started = env.now();
  const MonoTime explain_at = started + std::chrono::seconds(1);
  std::string awaited;
  options.on_progress = [&](const FileTransfer& transfer) {
    if (transfer.state == TransferState::running) {
      awaited.clear();
      bar.show("sending", share_of(transfer.done_bytes, transfer));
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
  };
  files::Sender sender(env, files::open_source(options.paths), options);
  files::Problem problem = env.run(sender, "send");
  bar.clear();
  if (problem.code == errc::timed_out && !awaited.empty()) problem.text += " while " + awaited;
  const FileTransfer transfer = sender.transfers().front();
  const double seconds = std::chrono::duration<double>(env.now() - started).count();
  if (context.json) {
    boost::json::object result = transfer_json(transfer);
    put_group(result, {env.here.group, env.here.creator});
    result["seconds"] = seconds;
    if (problem)
      result["error"] = {{"code", static_cast<int>(problem.code)},
                         {"message", escaped(problem.text)}};
    print_json(result);
  } else {
    print_sent(transfer, seconds);
  }
  complain_of_lacking(transfer);
  if (problem) complain(problem.text);
  return problem ? 1 : 0;
}

}  // namespace

GroupCommand::Run declare_file_send(cli::Command command) {
  const auto options = std::make_shared<SendFilesOptions>();
  command.option("paths", options->paths, "Files and directories").required().value_name("PATH");
  command.option("--require", options->require, "Wait for this many receivers first (default 1)")
      .check(counting_number)
      .value_name("N");
  command.footer(
      "Each PATH arrives under its last component. Blocks that the receivers already have are\n"
      "not sent again. The command waits until every receiver has verified and synced the files,\n"
      "or until --timeout. It exits with 0 only if all have them, and names those that do not.");
  return [options](Context& context, const GroupCommand& given) {
    return send_files(context, given, *options);
  };
}

}  // namespace canopy::tools
