// backup: copies a snapshot of the daemon's data directory over the control socket.
#include <csignal>
#include <cstdlib>
#include <deque>

#include <boost/asio/signal_set.hpp>

#include "base/transfer_window.hpp"
#include "base/user_file.hpp"
#include "canopy/command.hpp"
#include "canopy/commands/admin/backup_writer.hpp"
#include "canopy/output/output.hpp"
#include "clients/control/backup_files.hpp"
#include "common/progress_bar.hpp"
#include "io/clock.hpp"

namespace canopy::tools {
namespace {

struct BackupCommand {
  std::string directory;
};

// Requested and not yet written. A chunk has up to 1 MiB of one file.
constexpr std::size_t backup_chunks_min = 4;
constexpr std::size_t backup_chunks_max = 32;

// Requests chunks ahead. The daemon serves them in order, and refuses those beyond the last.
class BackupChunks {
 public:
  explicit BackupChunks(Context& context) : context_(context) { request(true); }

  control::AnswerEnvelope next(const bool& interrupted) {
    while (requested_.size() < window_.size()) request(false);
    const std::shared_ptr<Chunk> chunk = requested_.front();
    requested_.pop_front();
    if (!context_.client.run([&] { return chunk->answer || interrupted; }, context_.deadline()))
      throw Failure("timed out: try a longer --timeout", static_cast<unsigned>(errc::timed_out));
    if (interrupted) throw Failure("interrupted");
    throw_if_failure(chunk->answer.value());
    window_.acknowledged(chunk->mark, 1, net::mono_now());
    return std::move(chunk->answer).value();
  }

 private:
  struct Chunk {
    TransferWindow::Mark mark;
    std::optional<control::AnswerEnvelope> answer;
  };

  void request(bool start) {
    control::Backup backup;
    backup.set_start(start);
    const auto chunk = requested_.emplace_back(std::make_shared<Chunk>());
    chunk->mark = {net::mono_now(), requested_.size()};
    context_.client.start(
        control::request(&control::Request::mutable_backup, backup),
        [chunk](const control::AnswerEnvelope& answer, bool) { chunk->answer = answer; });
  }

  Context& context_;
  TransferWindow window_{backup_chunks_min, backup_chunks_max};
  std::deque<std::shared_ptr<Chunk>> requested_;
};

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
  BackupChunks chunks(context);
  for (bool last = false; !last;) {
    const auto answer = chunks.next(interrupted);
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

int run_backup(Context& context, const BackupCommand& command) {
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

void declare_backup(Command& command) {
  auto& given = command.runs(run_backup);
  command.option("directory", given.directory, "A new or empty directory")
      .required()
      .value_name("DIR");
  command.footer(
      "The copy is consistent, and holds everything that was acknowledged before the command\n"
      "began. To restore it, start canopyd with the same --name and with --data DIR.");
}

const Registration backup_entry(Section::admin, 40, "backup", declare_backup,
                                "Copy the running daemon's queues, created groups and identity");

}  // namespace
}  // namespace canopy::tools
