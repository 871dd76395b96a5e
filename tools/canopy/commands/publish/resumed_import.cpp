#include "canopy/commands/publish/resumed_import.hpp"

#include <fmt/format.h>

#include <canopy/durable.hpp>

#include "canopy/output/output.hpp"

namespace canopy::tools {
namespace {

constexpr std::size_t skipped_bytes_max = std::size_t{16} << 20;
constexpr std::size_t skipped_line_overhead = 96;

std::string_view line_payload(const Buffer& content) {
  wire::Headers headers;
  const auto payload = wire::parse_content(content.view(), headers, SIZE_MAX);
  return payload ? *payload : std::string_view();
}

}  // namespace

void ResumedImport::note(std::uint64_t number, std::uint32_t count,
                         const control::Published& outcome, const client::PublishBacklog& backlog) {
  if (!outcome.duplicate()) first_new_ = std::min(first_new_, number);
  if (number >= first_new_ || outcome.position() == 0 || !may_read_ || !problem_.empty()) return;
  for (std::uint32_t i = 0; i < count; ++i) {
    const Line line{number + i, backlog.content(number + i)};
    bytes_ += skipped_line_overhead + line.content.size();
    skipped_[outcome.position() + i] = line;
  }
  if (log_.empty()) log_ = outcome.stored_in();
}

bool ResumedImport::is_full() const noexcept { return bytes_ >= skipped_bytes_max; }

void ResumedImport::compare(Context& context, const wire::GroupName& group,
                            const PublishCommand& command) {
  bytes_ = 0;
  compared_.merge(std::exchange(skipped_, {}));
  if (compared_.empty()) return;
  if (log_.empty()) log_ = group.name;
  auto request =
      control::group_request(&control::Request::mutable_join, {log_, group.creator}, command.token);
  control::Join& join = *request.header.mutable_join();
  join.set_no_anycast(true);
  join.set_until_end(true);
  join.set_from_kind(static_cast<std::uint32_t>(ReplayStart::Kind::position));
  join.set_from_value(compared_.begin()->first);
  read_failure_.reset();
  const std::uint64_t id = context.client.start(
      std::move(request),
      [this, subject = group.name](const control::AnswerEnvelope& answer, bool) {
        if (answer.header.has_message()) on_stored(subject, answer);
        if (answer.header.has_failure()) read_failure_ = answer.header.failure();
        if (answer.header.has_done() || !problem_.empty()) compared_.clear();
      });
  while (!compared_.empty() && !read_failure_) {
    const auto progress = [this, left = compared_.size()] {
      return compared_.size() != left || read_failure_;
    };
    if (!context.client.run(progress, context.deadline()))
      throw Failure("timed out comparing the skipped lines with the log");
  }
  context.client.cancel(id);
  if (!read_failure_) return;
  const std::string text =
      "cannot compare the skipped lines with the log: " + read_failure_->text();
  if (static_cast<errc>(read_failure_->error()) != errc::denied)
    throw Failure(text, read_failure_->error());
  complain("warning: " + text);
  may_read_ = false;
  compared_.clear();
}

void ResumedImport::on_stored(const std::string& subject, const control::AnswerEnvelope& stored) {
  const std::uint64_t position = stored.header.message().position();
  compared_.erase(compared_.begin(), compared_.lower_bound(position));
  const auto found = compared_.extract(position);
  if (!found) return;
  const Line& line = found.mapped();
  const std::string& name = stored.header.matched_name();
  const std::string_view before = line_payload(stored.body);
  const std::string_view now = line_payload(line.content);
  if ((name.empty() ? log_ : name) != subject) {
    problem_ = fmt::format(
        "lines were skipped, because this --id was used for another subject of {}: publish them "
        "with a new id",
        log_);
  } else if (before.size() < now.size() && now.starts_with(before)) {
    problem_ = fmt::format(
        "line {} was skipped, but an earlier run stored only {} of its {} bytes, at #{}: publish "
        "that line again without this --id",
        line.number, before.size(), now.size(), position);
  } else if (now.size() < before.size() && before.starts_with(now)) {
    problem_ = fmt::format(
        "line {} is truncated: it has only {} of the {} bytes that an earlier run stored",
        line.number, now.size(), before.size());
  }
}

}  // namespace canopy::tools
