// How a source file declares a command of `canopy`. README.md has an example.
//
// A command prints its result and returns the exit status. It throws Failure or UsageError.
#pragma once

#include <any>
#include <functional>
#include <list>
#include <string_view>
#include <vector>

#include "canopy/daemon/context.hpp"
#include "canopy/input/global_options.hpp"
#include "common/cli.hpp"

namespace canopy::tools {

// A command or subcommand. It lives until the program ends, so callbacks may refer to it and to its
// options.
class Command : public cli::Command {
 public:
  explicit Command(cli::Command handle, Command* parent = nullptr)
      : cli::Command(handle), parent_(parent) {}
  Command(const Command&) = delete;
  Command& operator=(const Command&) = delete;

  // The variables that its options fill. The first call creates them, and fixes their type.
  template <class Options>
  Options& options() {
    return options_.has_value() ? std::any_cast<Options&>(options_) : options_.emplace<Options>();
  }
  Command& parent() const { return *parent_; }
  Command& add_subcommand(const char* name, const char* help);

  // Checks run in the order of these calls, after parsing and before connecting.
  void check(std::function<void()> step) { checks_.push_back(std::move(step)); }
  // Sets a step between connecting and running.
  void prepare(std::function<void(Context&)> step) { prepare_ = std::move(step); }

  void runs(std::function<int(Context&)> run) { run_ = std::move(run); }
  // Returns the options that `run` will get.
  template <class Options>
  Options& runs(int (*run)(Context&, const Options&)) {
    Options& given = options<Options>();
    runs([run, &given](Context& context) { return run(context, given); });
    return given;
  }
  void runs_without_daemon(std::function<int(bool as_json)> run) { run_alone_ = std::move(run); }

  // Runs the innermost command that was given, once the command line has been parsed.
  int execute(const GlobalOptions& globals) const;

 private:
  Command* parent_;
  std::list<Command> subcommands_;
  const Command* chosen_ = nullptr;  // among the subcommands
  std::any options_;
  std::vector<std::function<void()>> checks_;
  std::function<void(Context&)> prepare_;
  std::function<int(Context&)> run_;
  std::function<int(bool)> run_alone_;
};

// The headings of `canopy --help`, in their order.
enum class Section { messages, files, groups, gateway, cluster, admin };

// Define one at namespace scope to add a command. The help is sorted by section, rank and name, so
// it does not depend on the order in which files are linked.
class Registration {
 public:
  using Declare = void (*)(Command&);

  Registration(Section section, int rank, const char* name, Declare declare, const char* help);
  // For a subcommand of the top-level command `parent`.
  Registration(const char* parent, int rank, const char* name, Declare declare, const char* help);

  static void declare_all(Command& program);

 private:
  std::string_view parent_;
  Section section_;
  int rank_;
  const char* name_;
  Declare declare_;
  const char* help_;
};

}  // namespace canopy::tools
