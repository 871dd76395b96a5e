// `canopy`: the command line of a daemon.
#include <algorithm>
#include <csignal>
#include <string_view>

#include "canopy/command.hpp"
#include "canopy/output/output.hpp"
#include "canopy/process/stop_signals.hpp"
#include "common/large_buffers.hpp"
#include "common/standard_files.hpp"

namespace canopy::tools {

namespace {

constexpr const char* summary =
    "canopy: subscribe, publish, use queues and inspect a Canopy cluster\n"
    "through the local canopyd daemon";

constexpr const char* examples =
    "A group is named NAME or NAME@CREATOR. A plain NAME means the same group on every\n"
    "peer of the cluster.\n\n"
    "Examples:\n"
    "  canopy join prices                      print what arrives, until Ctrl-C\n"
    "  canopy join prices --count 1 --json     wait for one message, as JSON\n"
    "  canopy join prices --last --count 1     print the latest message and exit\n"
    "  canopy publish prices 'ACME 12.50'\n"
    "  canopy publish jobs 'resize 17.png' --to-one  deliver to one subscriber\n"
    "  canopy request upper 'hello'            ask a member, and print its reply\n"
    "  tail -f app.log | canopy publish logs - --lines --allow-empty\n"
    "  canopy file send models ./weights       copy a directory to every receiver\n"
    "  canopy tree prices --dot | dot -Tsvg > prices.svg\n"
    "  canopy create prices --allow-publish peer:a\n"
    "  canopy route --name order-4711          show the route to a key\n"
    "  canopy queue send jobs 'resize 17.png'  canopy queue --help shows more\n"
    "  canopy bridge add prices jobs           copy a group's messages into a queue\n"
    "  canopy --control /tmp/a.sock status     use another daemon\n"
    "  canopy --server https://a:7480 doctor   use a daemon on another machine\n\n"
    "Exit status: 0 success, 1 failure, 2 usage error. With --json, a failure also prints\n"
    "{\"error\": {\"code\": C, \"message\": TEXT}} on standard output. C is a number for daemon\n"
    "errors, the AWS error name for queue errors, and absent otherwise. join reports the\n"
    "failure of a group as an event.\n";

// Also where the command line is too wrong to be taken apart.
bool wants_json(int argc, const char* const* argv) {
  return std::find(argv, argv + argc, std::string_view("--json")) != argv + argc;
}

int run_command(int argc, const char* const* argv) {
  cli::CommandLine line("canopy", summary, "Print the version");
  line.footer(examples);
  Command program(line);
  auto& globals = program.options<GlobalOptions>();
  globals.declare(line);
  Registration::declare_all(program);
  line.add_help_command().list_under("Help");
  return line.parse(argc, argv) ? program.execute(globals) : end_output("canopy", 0);
}

int fail(const Failure& failure, bool json, int status) {
  try {
    complain(failure, json);
  } catch (const Failure&) {
    // Standard output takes nothing; standard error has it.
  } catch (const OutputClosed&) {
  }
  return status;
}

int run_program(int argc, const char* const* argv) {
  const bool json = wants_json(argc, argv);
  try {
    return run_command(argc, argv);
  } catch (const OutputClosed&) {
    return 0;  // whoever read the output has seen enough
  } catch (const cli::Mistake& mistake) {
    return fail(Failure(mistake.what()), json, 2);
  } catch (const UsageError& error) {
    return fail(error, json, 2);
  } catch (const Failure& error) {
    return fail(error, json, 1);
  } catch (const std::exception& error) {
    return fail(Failure(error.what()), json, 1);
  }
}

}  // namespace

}  // namespace canopy::tools

int main(int argc, char** argv) {
  canopy::tools::keep_standard_files();
  canopy::tools::reuse_large_buffers();
  std::signal(SIGPIPE, SIG_IGN);  // told by the write instead
  const int status = canopy::tools::run_program(argc, argv);
  canopy::tools::raise_fatal_stop_signal();
  return status;
}
