#include "clients/nats/client_state.hpp"

#include "base/error_cause.hpp"
#include "base/text/excerpt.hpp"
#include "io/log.hpp"

namespace canopy::clients::nats {
namespace {

std::string quoted_subject(std::string_view subject) {
  std::string text = "\"";
  for (const char c : subject) text.append(c == '"' || c == '\\' ? "\\" : "").push_back(c);
  return text + '"';
}

}  // namespace

void ClientState::acknowledge() const {
  if (options.verbose) write("+OK\r\n");
}

void ClientState::send_error(std::string_view text) const {
  write(fmt::format("-ERR '{}'\r\n", text));
}

void ClientState::deny(std::string_view action, std::string_view subject,
                       std::string_view queue) const {
  ++context.counts.denied;
  std::string text =
      fmt::format("Permissions Violation for {} to {}", action, quoted_subject(subject));
  if (!queue.empty()) text += " using queue " + quoted_subject(queue);
  send_error(text);
  if (context.log_limit.allow())
    log::warn("refused the NATS client {}: {}", format_endpoint(connection->client()),
              printable_excerpt(text, 2 * max_name_size));
}

void ClientState::note_failure(error_code error, const PublishResult& result) {
  if (error_cause(error) == ErrorCause::id_reused) return;  // a duplicate, by the rules of NATS
  // It is no failure that nobody has subscribed.
  if (error == errc::no_such_group &&
      (error_cause(error) != ErrorCause::deleted || result.no_subscribers))
    return;
  ++context.counts.publishes_failed;
  subscribers.forget_echoes();
  if (context.log_limit.allow())
    log::warn("a message of the NATS client {} may be lost: {}",
              format_endpoint(connection->client()), error.message());
}

}  // namespace canopy::clients::nats
