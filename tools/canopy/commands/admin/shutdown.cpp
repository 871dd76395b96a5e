// shutdown: stops the daemon, and waits until it has exited.
#include "canopy/command.hpp"

namespace canopy::tools {
namespace {

int run_shutdown(Context& context) {
  Client& client = context.client;
  const Client::Deadline deadline = context.deadline();
  const auto status =
      client.ask<control::Status>(control::request(&control::Request::mutable_status), deadline);
  client.expect_hangup();
  client.ask<control::Done>(control::request(&control::Request::mutable_shutdown), deadline);
  client.run([&client] { return client.hung_up(); }, deadline);
  if (!client.hung_up())
    throw Failure(fmt::format("{} is shutting down, but did not exit before the timeout",
                              status.self().name()));
  context.report({{"stopped", status.self().name()}}, status.self().name() + " has stopped\n");
  return 0;
}

void declare_shutdown(Command& command) { command.runs(run_shutdown); }

const Registration shutdown_entry(Section::admin, 50, "shutdown", declare_shutdown,
                                  "Shut the daemon down gracefully");

}  // namespace
}  // namespace canopy::tools
