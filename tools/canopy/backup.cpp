// backup: copies a snapshot of the daemon's data directory over the control socket.
#include <csignal>
#include <cstdlib>

#include <boost/asio/signal_set.hpp>

#include "base/user_file.hpp"
#include "canopy/backup_writer.hpp"
#include "canopy/commands.hpp"
#include "canopy/output.hpp"
#include "clients/control/backup_files.hpp"
#include "common/progress_bar.hpp"

namespace canopy::tools {
namespace {

control::AnswerEnvelope next_backup_chunk(Context& context, bool start, const bool& interrupted) {
  control::Backup request;
  request.set_start(start);
  std::optional<control::AnswerEnvelope> chunk;
  context.client.start(control::request(&control::Request::mutable_backup, request),
                       [&chunk](const control::AnswerEnvelope& answer, bool) { chunk = answer; });
  if (!context.client.run([&] { return chunk || interrupted; }, context.deadline()))
    throw Failure("timed out: try a longer --timeout", static_cast<unsigned>(errc::timed_out));
  if (interrupted) throw Failure("interrupted");
  throw_if_failure(*chunk);
  return *std::move(chunk);
}

struct BackupSize {
  std::size_t files = 0;
  std::uint64_t bytes = 0;
  std::string omission;
};

BackupSize copy_backup(Context& context, const std::string& directory) {
  std::signal(SIGXFSZ, SIG_IGN);  // the write reports it
  bool interrupted = false;
  boost::asio::signal_set signals(context.client.io(), SIGINT, SIGTERM);
  signals.async_wait([&](boost::system::error_code error, int) {
    if (!error) interrupted = true;
  });
  BackupWriter writer(directory);
  ProgressBar progress;
  progress.show("taking a checkpoint", 0);
  std::uint64_t bytes = 0;
  std::string omission;
  for (bool last = false; !last;) {
    const auto answer = next_backup_chunk(context, writer.file_count() == 0, interrupted);
    const control::BackupChunk& chunk = answer.header.backup_chunk();
    writer.append(chunk.path(), answer.body.view());
    if (chunk.path() == node::omission_file) omission += answer.body.view();
    bytes += answer.body.size();
    last = chunk.last();
    progress.show("copying", static_cast<double>(bytes) / static_cast<double>(chunk.total_bytes()));
  }
  writer.finish();
  return {writer.file_count(), bytes, omission.substr(0, omission.find('\n'))};
}

}  // namespace

int run(Context& context, const BackupCommand& command) {
  if (command.directory.empty()) throw UsageError("backup: the directory's name is empty");
  const std::string directory = resolve_user_path(command.directory, std::getenv("HOME"));
  const BackupSize size =
      about("no backup was made", [&] { return copy_backup(context, directory); });
  if (context.json) {
    boost::json::object object{{"files", size.files}, {"bytes", size.bytes}};
    put_bytes(object, "directory", directory);
    if (!size.omission.empty()) put_bytes(object, "not_included", size.omission);
    print_json(object);
  } else {
    print_line(fmt::format("backed up {} bytes in {} files to {}", size.bytes, size.files,
                           escaped(directory)));
    if (!size.omission.empty()) print_line(escaped(size.omission));
  }
  return 0;
}

}  // namespace canopy::tools
