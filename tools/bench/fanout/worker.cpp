#include "bench/fanout/worker.hpp"

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <iostream>
#include <map>
#include <stdexcept>

#include <fmt/format.h>
#include <unistd.h>

#include "bench/fanout/message_format.hpp"

#ifdef CANOPY_WRITES_PROFILE
extern "C" void __gcov_dump();
#endif

namespace canopy::fanout {

namespace {

Settings parse_settings(int argc, char** argv) {
  std::map<std::string, std::vector<std::string>> values;
  for (int i = 1; i < argc; ++i) {
    const std::string argument = argv[i];
    const std::size_t equals = argument.find('=');
    values[argument.substr(0, equals)].push_back(argument.substr(equals + 1));
  }
  const auto number = [&](const std::string& key) {
    if (values[key].empty())
      throw std::runtime_error(key + "= is missing: run this through scripts/bench");
    return std::stoul(values[key].back());
  };
  const auto number_or = [&](const std::string& key, std::size_t otherwise) {
    return values[key].empty() ? otherwise : number(key);
  };
  return {.is_publisher = number("is_publisher") != 0,
          .index = number("index"),
          .publishers = number_or("publishers", 1),
          .message_bytes = number("message_bytes"),
          .duration_ms = number("duration_ms"),
          .rate = number("rate"),
          .ordered = number("ordered") != 0,
          .created = number_or("created", 0) != 0,

          .groups = values["group"],
          .endpoints = values["endpoint"],
          .tls_files = values["tls_file"],
          .delivery = static_cast<Delivery>(number_or("delivery", 0)),
          .messages = number_or("messages", 0),
          .in_flight_max = number_or("in_flight_max", 0),
          .requests_max = number_or("requests_max", 0),
          .order_lanes = number_or("order_lanes", 1),
          .names = number_or("names", 0),
          .pattern = number_or("pattern", 0) != 0,
          .lines = values["lines"].empty() ? std::nullopt
                                           : std::optional(std::stoi(values["lines"].back()))};
}

std::string execute(const std::string& command, const Settings& settings, Transport& transport,
                    Tally& tally) {
  if (command == "probe" || command == "probe-all" || command == "publish") {
    const std::uint64_t start_ns = now_ns();
    const std::size_t probes =
        command == "probe-all" ? std::max<std::size_t>(settings.names, 1) : 1;
    MessageSource source(settings, command == "publish" ? 0 : probes);
    const std::uint64_t failed = transport.publish(source);
    return fmt::format(R"({{"start_ns":{},"end_ns":{},"published":{},"failed":{}}})", start_ns,
                       now_ns(), source.count() - failed, failed);
  }
  if (command == "connected") return tally.connected() ? "true" : "false";
  if (command == "received") return std::to_string(tally.received());
  if (command == "sequences") return '"' + tally.sequences() + '"';
  if (command == "report") return tally.to_json();
  if (command == "prepare" && settings.is_publisher) {
    transport.prepare_publisher();
  } else if (command == "prepare") {
    transport.subscribe(tally);
  } else if (command.starts_with("wait ")) {
    tally.wait_for(std::stoull(command.substr(command.find(' '))));
  } else {
    throw std::runtime_error("unknown command: " + command);
  }
  return "null";
}

}  // namespace

void run_worker(int argc, char** argv, TransportFactory factory) {
  // Libraries may log to standard output, so the answers get a descriptor of their own.
  const int answers = dup(STDOUT_FILENO);
  dup2(STDERR_FILENO, STDOUT_FILENO);
  try {
    // These are static because background threads still use them after an exception.
    static const Settings settings = parse_settings(argc, argv);
    static Tally tally(settings);
    static const std::unique_ptr<Transport> transport = factory(settings);
    dprintf(answers, "\"%s\"\n", transport->address().c_str());
    for (std::string command; std::getline(std::cin, command);)
      dprintf(answers, "%s\n", execute(command, settings, *transport, tally).c_str());
  } catch (const std::exception& error) {
    std::cerr << argv[0] << ": " << error.what() << '\n';
    std::_Exit(1);
  }
#ifdef CANOPY_WRITES_PROFILE
  __gcov_dump();
#endif
  std::_Exit(0);
}

}  // namespace canopy::fanout
