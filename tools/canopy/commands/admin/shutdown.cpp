// shutdown: stops the daemon, and waits until it has exited.
#include "canopy/command.hpp"

namespace canopy::tools {
namespace {

int run_shutdown(Context& context) {
  Client& client = context.client;
  const std::string name = client.daemon().self().name();
  std::optional<control::AnswerEnvelope> answer;
  client.start(control::request(&control::Request::mutable_shutdown),
               [&answer](const control::AnswerEnvelope& given, bool) { answer = given; });
  const auto is_over = [&] { return answer && (answer->header.has_failure() || client.hung_up()); };
  if (!client.run(is_over, context.deadline()))
    throw Failure(answer ? name + " is shutting down, but did not exit before the timeout"
                         : "timed out: try a longer --timeout");
  throw_if_failure(*answer);
  context.report({{"stopped", name}}, name + " has stopped\n");
  return 0;
}

void declare_shutdown(Command& command) { command.runs(run_shutdown); }

const Registration shutdown_entry(Section::admin, 50, "shutdown", declare_shutdown,
                                  "Shut the daemon down gracefully");

}  // namespace
}  // namespace canopy::tools
