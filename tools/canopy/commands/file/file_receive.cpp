// file receive: installs a group's transfers in a directory, and runs a command after each.
#include <filesystem>

#include "base/options/option_value.hpp"
#include "canopy/commands/file/daemon_env.hpp"
#include "canopy/commands/file/file_commands.hpp"
#include "canopy/output/output.hpp"
#include "canopy/output/values.hpp"
#include "canopy/process/shell_command.hpp"
#include "common/progress_bar.hpp"
#include "files/host/disk.hpp"
#include "files/receiver.hpp"

namespace canopy::tools {
namespace {

struct FileReceiveCommand : GroupCommand {
  ReceiveFilesOptions options;
  std::optional<std::string> exec;
  bool no_repair = false;
  bool no_permissions = false;
};

class FileReceiving {
 public:
  FileReceiving(Context& context, const FileReceiveCommand& given)
      : context_(context), group_(given.group), given_(given), env_(context, given) {}

  int run() {
    ReceiveFilesOptions options = given_.options;
    options.on_change = [this](const FileTransfer& transfer) { on_change(transfer); };
    options.on_progress = [this](const FileTransfer& transfer) {
      bar_.show("receiving", share_of(transfer.done_bytes, transfer));
    };
    if (given_.exec) options.command = std::bind_front(&FileReceiving::start_command, this);
    options.cancel_command = std::bind_front(&FileReceiving::cancel_command, this);
    options.repair = !given_.no_repair;
    options.permissions = !given_.no_permissions;
    files::Receiver receiver(env_, files::open_destination(options, env_.here), options);
    MonoTime overdue_at = env_.now() + std::chrono::seconds(5);
    const files::Problem problem = env_.run(receiver, "receive", [&] {
      if (receiver.joined()) announce_joined();
      if (!joined_ && env_.now() >= overdue_at) {
        overdue_at = never;
        complain(fmt::format("still waiting to join {}: `canopy doctor` may say why", group_));
      }
      reap_command();
    });
    if (!problem || receiver.has_joined()) announce_joined();
    for (reap_command(); !stop_overdue() && receiver.run_commands(); reap_command())
      context_.client.pause();
    if (receiver.has_commands())
      complain("--exec has not finished, and runs again when this receiver restarts");
    if (!problem || (receiver.has_enough() && problem.code == errc::timed_out))
      return command_failed_ ? 1 : 0;
    const auto code = static_cast<unsigned>(problem.code);
    if (problem.code != errc::cancelled && problem.code != errc::timed_out)
      throw Failure(problem.text, code);
    if (!joined_) throw Failure(fmt::format("could not join {}: {}", group_, problem.text), code);
    if (options.until_current && !receiver.has_enough())
      throw Failure("the directory is not yet current: " + problem.text, code);
    if (receiver.installed_count() >= options.count || receiver.has_enough()) return 0;
    throw Failure(fmt::format("{} of {} transfers were received: {}", receiver.installed_count(),
                              options.count, problem.text),
                  code);
  }

 private:
  static constexpr std::size_t variable_bytes_max = 100'000;
  static constexpr std::chrono::seconds kill_delay{2};  // after SIGTERM

  void print_event(const char* name, const boost::json::object& details) const {
    boost::json::object object{{"event", name}};
    put_group(object, {env_.here.group, env_.here.creator});
    object.insert(details.begin(), details.end());
    object.erase("receivers");
    print_json(object);
  }

  void announce_joined() {
    if (std::exchange(joined_, true)) return;
    if (context_.json) return print_event("joined", {});
    complain(fmt::format("joined {}, receiving into {}", group_, given_.options.into));
  }

  void on_change(const FileTransfer& transfer) {
    if (transfer.state != TransferState::complete) announce_joined();
    bar_.clear();
    const bool received = transfer.state == TransferState::complete && transfer.problem.empty();
    const bool failed = transfer.state == TransferState::failed;
    if (failed) env_.note_failure(transfer);
    const std::string title = transfer_title(transfer) + " from " + transfer.sender;
    const char* event = received ? "received" : "started";
    if (!transfer.problem.empty()) {
      event = failed ? "failed" : "warning";
      complain(fmt::format("{} {}{}", failed ? "did not receive" : "warning:",
                           transfer.id.empty() ? "" : title + ": ", transfer.problem));
    }
    if (context_.json) print_event(event, transfer_json(transfer));
    if (received && !context_.json) print_line(escaped("received " + title));
  }

  void reap_command() {
    if (running_ && running_->reap()) running_.reset();
    if (running_ && env_.now() >= kill_at_) running_->kill();
  }

  void cancel_command(const FileTransfer& transfer) {
    if (!running_) return;
    complain(transfer.label + ": ending --exec, because another version has been activated");
    kill_at_ = env_.now() + kill_delay;
    running_->terminate();
  }

  void start_command(const FileTransfer& transfer, const CommandDone& done) {
    const auto into = std::filesystem::absolute(given_.options.into);
    ShellCommand::Variables variables{{"CANOPY_GROUP", group_},
                                      {"CANOPY_TRANSFER", transfer.id},
                                      {"CANOPY_INTO", into.string()},
                                      {"CANOPY_PATH", (into / transfer.names.front()).string()},
                                      {"CANOPY_NAMES", std::nullopt}};
    const std::string names = fmt::to_string(fmt::join(transfer.names, "\n"));
    if (names.size() <= variable_bytes_max) variables["CANOPY_NAMES"] = names;
    const auto on_exit = [this, done, label = transfer.label](const ShellCommand::Result& result) {
      const bool was_cancelled = std::exchange(kill_at_, never) != never;
      if (result.status == 0 || was_cancelled) return done({});
      command_failed_ = true;
      const std::string problem = fmt::format("--exec exited with status {}", result.status);
      complain(label + ": " + problem);
      done(problem);
    };
    running_.emplace(context_.client.io(), (context_.json ? "exec >&2\n" : "") + *given_.exec,
                     unique_run_mark(), "", std::nullopt, on_exit, variables);
    running_->spare_background_on_success();
  }

  Context& context_;
  const std::string group_;
  const FileReceiveCommand& given_;
  DaemonEnv env_;
  ProgressBar bar_;
  std::optional<ShellCommand> running_;
  MonoTime kill_at_ = never;  // set while the running command is being cancelled
  bool joined_ = false;
  bool command_failed_ = false;
};

int run_file_receive(Context& context, const FileReceiveCommand& given) {
  return failing_on_closed_output([&] { return FileReceiving(context, given).run(); });
}

void declare_file_receive(Command& command) {
  auto& given = command.runs(run_file_receive);
  add_group(command, given.group);
  add_token(command, given);
  command.option("--into", given.options.into, "Where the files arrive; created if necessary")
      .required()
      .value_name("DIR");
  add_count(command, "--count", given.options.count, "Exit after this many transfers");
  command.flag("--until-current", given.options.until_current,
               "Exit once the directory has the latest transfers");
  command.flag("--require-majority", given.options.require_majority,
               "Wait to start while the daemon is cut off from most of its neighbours");
  command.flag("--allow-replace", given.options.allow_replace,
               "Accept `send --replace`, which deletes files");
  command.flag("--allow-unsafe-links", given.options.allow_unsafe_links,
               "Accept links that lead outside DIR");
  command
      .option("--keep", given.options.keep,
              "Keep the last N versions untouched, with the current one")
      .range(std::size_t{1}, std::size_t{files::kept_versions_max})
      .value_name("N");
  command.flag("--no-repair", given.no_repair,
               "At the start, do not fetch deleted files, and accept changed ones");
  command.flag("--no-perms", given.no_permissions, "Do not set permissions");
  const auto read_size = [&given](const std::string& text) {
    given.options.bytes_max = parse_byte_size(text).value_or(0);
    return given.options.bytes_max != 0 ? "" : "give a size above 0, such as 500MiB or 20GiB";
  };
  command.option_read_by("--max-size", read_size, "Refuse larger transfers").value_name("SIZE");
  command.option("--exec", given.exec, "Shell command to run after each complete transfer")
      .value_name("COMMAND");
  command.footer(
      "Runs until it is stopped. It first catches up with the group's latest transfers, and "
      "serves\n"
      "what it has to other receivers. Files appear only when the whole transfer is verified and\n"
      "synced. What this host has added or changed stays in place, and nothing is deleted without\n"
      "--allow-replace. An interrupted transfer resumes from DIR/.canopy-files.\n\n"
      "COMMAND gets CANOPY_INTO, CANOPY_NAMES (one name per line), CANOPY_PATH (of the first),\n"
      "CANOPY_GROUP and CANOPY_TRANSFER in its environment. If it succeeds, the processes that it\n"
      "has started in the background keep running.");
}

const Registration file_receive_entry("file", 20, "receive", declare_file_receive,
                                      "Receive a group's files into a directory");

}  // namespace
}  // namespace canopy::tools
