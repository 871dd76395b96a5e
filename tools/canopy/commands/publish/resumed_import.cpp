#include "canopy/commands/publish/resumed_import.hpp"

#include <fmt/format.h>

#include <canopy/durable.hpp>

namespace canopy::tools {
namespace {

std::optional<control::AnswerEnvelope> read_stored_line(Context& context,
                                                        const wire::GroupName& log,
                                                        const PublishCommand& command,
                                                        std::uint64_t position) {
  auto request = control::group_request(&control::Request::mutable_join, log, command.token);
  control::Join& join = *request.header.mutable_join();
  join.set_no_anycast(true);
  join.set_until_end(true);
  join.set_from_kind(static_cast<std::uint32_t>(ReplayStart::Kind::position));
  join.set_from_value(position);
  std::optional<control::AnswerEnvelope> first;
  Client& client = context.client;
  const std::uint64_t id =
      client.start(std::move(request), [&](const control::AnswerEnvelope& answer, bool) {
        const control::Answer& header = answer.header;
        if (!first && (header.has_message() || header.has_failure() || header.has_done()))
          first = answer;
      });
  client.run([&] { return first.has_value(); }, context.deadline());
  client.cancel(id);
  return first && first->header.message().position() == position ? first : std::nullopt;
}

std::string_view line_payload(const Buffer& content) {
  wire::Headers headers;
  const auto payload = wire::parse_content(content.view(), headers, SIZE_MAX);
  return payload ? *payload : std::string_view();
}

}  // namespace

void ResumedImport::note(std::uint64_t number, std::uint32_t count,
                         const control::Published& outcome, const client::PublishBacklog& backlog) {
  if (!outcome.duplicate()) first_new_ = std::min(first_new_, number);
  if (number >= first_new_ || number <= last_.number) return;
  const auto line = [&](std::uint32_t offset) {
    return Line{number + offset, outcome.position() + offset, backlog.content(number + offset)};
  };
  if (first_.number == 0) first_ = line(0);
  last_ = line(count - 1);
  log_ = outcome.stored_in();
}

void ResumedImport::verify(Context& context, const wire::GroupName& group,
                           const PublishCommand& command) const {
  if (first_.number == 0) return;
  const wire::GroupName log{log_.empty() ? group.name : log_, group.creator};
  for (const Line& line : {first_, last_}) {
    const auto stored = read_stored_line(context, log, command, line.position);
    if (!stored) continue;
    const std::string& subject = stored->header.matched_name();
    if ((subject.empty() ? log.name : subject) != group.name) {
      throw Failure(
          fmt::format("lines up to {} were skipped, because this --id was used for another subject "
                      "of {}: publish them with a new id",
                      last_.number, log.name));
    }
    const std::string_view part = line_payload(stored->body);
    const std::string_view whole = line_payload(line.content);
    if (part.size() < whole.size() && whole.starts_with(part)) {
      throw Failure(
          fmt::format("line {} was skipped, but an earlier run stored only {} of its {} bytes, at "
                      "#{}: publish that line again without this --id",
                      line.number, part.size(), whole.size(), line.position));
    }
  }
}

}  // namespace canopy::tools
