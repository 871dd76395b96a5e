// canopyd: one peer of a Canopy cluster, as a daemon.
#include <cstdio>
#include <iostream>

#include <malloc.h>
#include <unistd.h>

#include "base/text_reader.hpp"
#include "common/command_line.hpp"
#include "common/escaped.hpp"
#include "common/large_buffers.hpp"
#include "common/short_slices.hpp"
#include "common/standard_files.hpp"
#include "daemon/config_check.hpp"
#include "daemon/daemon.hpp"
#include "daemon/modules/modules.hpp"
#include "daemon/modules/store_check.hpp"

namespace {

constexpr const char* summary =
    "canopyd runs one peer of a Canopy cluster.\n"
    "Without --join it starts a new cluster, unless its data directory belongs to one.";

constexpr const char* examples =
    "Examples:\n"
    "  canopy secret > cluster.secret      # once; copy it to every host\n"
    "  canopyd --listen 0.0.0.0:7400 --join host1:7400 --data /var/lib/canopy \\\n"
    "          --secret-file cluster.secret\n"
#ifndef CANOPY_GROUPS_ONLY
    "  canopyd --gateway 127.0.0.1:9324 --allow-anonymous --data /var/lib/canopy\n"
    "  canopyd --nats 127.0.0.1:4222 --nats-allow-anonymous\n"
    "  canopyd --http 127.0.0.1:7480 --http-allow-anonymous\n"
#endif
    ;

// All options, and the variables that they fill. It must not be moved.
struct Options {
  Options() {
    canopy::node::declare_options(table, settings);
#ifdef CANOPY_GROUPS_ONLY
    for (const char* name : {"gateway", "http", "nats"})
      table.add(name, left_out, "not available, because this build is for groups only")
          .check([](const std::string& text) {
            return text.empty() ? std::nullopt : std::optional("this build is for groups only");
          });
#else
    built_in.push_back(canopy::node::make_gateway_module());
    built_in.push_back(canopy::node::make_web_module(web));
    built_in.push_back(canopy::node::make_nats_module(web));
#endif
    for (const auto& module : built_in) module->declare(table);
  }

  canopy::node::DaemonSettings settings;
  canopy::OptionTable table{"canopyd"};
#ifdef CANOPY_GROUPS_ONLY
  std::string left_out;
#else
  canopy::clients::web::Settings web;
#endif
  std::vector<std::unique_ptr<canopy::node::Module>> built_in;
};

void print_problem(std::string_view problem) {
  std::cerr << "canopyd: ";
  canopy::TextLines lines(problem);
  while (const auto line = lines.next()) std::cerr << canopy::tools::escaped(*line) << "\n";
}

// What cannot be told without files is looked at, too.
int check_config(const canopy::OptionTable& table, const canopy::node::DaemonSettings& settings,
                 const canopy::node::Modules& modules) {
  const std::string problem = canopy::node::find_start_problem(settings, modules);
  if (problem.empty())
    std::cout << table.effective_toml();
  else
    print_problem(problem);
  return canopy::tools::end_output("canopyd", problem.empty() ? 0 : 1);
}

}  // namespace

int main(int argc, char** argv) {
  canopy::tools::keep_standard_files();
  // A message passes several threads, each of which has to wake up for it.
  canopy::tools::ask_for_short_slices();
  Options options;
  canopy::OptionTable& table = options.table;
  const canopy::node::DaemonSettings& settings = options.settings;
  const canopy::tools::CommandLineText text{summary,
                                            examples,
                                            {"name",
                                             "listen",
                                             "advertise",
                                             "join",
                                             "data",
                                             "control",
                                             "config",
                                             "check-config",
                                             "secret-file",
                                             "log-level",
                                             "gateway",
                                             "credentials",
                                             "allow-anonymous",
                                             "queue",
                                             "http",
                                             "http-token-file",
                                             "http-allow-anonymous",
                                             "nats",
                                             "nats-token-file",
                                             "nats-allow-anonymous"}};
  if (auto status = canopy::tools::read_command_line(table, text, argc, argv))
    return canopy::tools::end_output("canopyd", *status);
  canopy::node::Modules modules;
  for (const auto& module : options.built_in)
    if (module->listen().endpoint) modules.push_back(module.get());
  if (settings.check_config) return check_config(table, settings, modules);
  if (!settings.check_store.empty()) {
#ifdef CANOPY_GROUPS_ONLY
    std::cerr << "canopyd: this build is for groups only, and cannot check a data directory\n";
    return 2;
#else
    const auto check = canopy::node::check_store(settings.check_store, settings.json);
    std::cout << check.text;
    return canopy::tools::end_output("canopyd", check.status);
#endif
  }
  // The overlay makes few allocations at a time: arenas would only cost memory.
  ::mallopt(M_ARENA_MAX, 1);
  canopy::tools::reuse_large_buffers();
  using canopy::node::ConfigWatch;
  ConfigWatch config(settings.config, ConfigWatch::values_of(table), [argc, argv] {
    Options next;
    canopy::tools::reread_command_line(next.table, argc, argv);
    return ConfigWatch::values_of(next.table);
  });
  return canopy::node::run_daemon(settings, modules, config);
}
