// The commands of canopy-sim, each as its arguments and what runs them. run() returns the exit
// status: 0 done, 1 failed, 2 wrong usage or input.
#pragma once

#include <string>

#include "sim/experiments/churn_experiment.hpp"
#include "sim/experiments/disaster_experiment.hpp"
#include "sim/experiments/links_experiment.hpp"
#include "sim/experiments/names_experiment.hpp"
#include "sim/experiments/ring_experiment.hpp"
#include "sim/experiments/scribe_experiment.hpp"
#include "sim/experiments/subscriptions_experiment.hpp"

namespace canopy::tools {

struct ScenarioCommand {
  std::string file;
  std::string trace;
  bool encode = false;
};

struct RingCommand {
  sim::RingOptions options;
  std::string trace;
  bool json = false;
};

struct ScribeCommand {
  sim::ScribeOptions options;
  std::string topology = "transit-stub";
  std::string tables = "ideal";
  std::string plot;  // a folder
  bool json = false;
};

struct ChurnCommand {
  sim::ChurnOptions options;
  double hours = 10;
  std::string trace;
  std::string plot;  // a file
  bool json = false;
};

struct DisasterCommand {
  sim::DisasterOptions options;
  std::string what;  // the word for it
  std::string profile = "lan";
  std::string trace;
  bool json = false;
};

struct NamesCommand {
  sim::NamesOptions options;
  bool mix = false;
  bool json = false;
};

struct LinksCommand {
  sim::LinksOptions options;
  bool json = false;
};

struct SubscriptionsCommand {
  sim::SubscriptionsOptions options;
  std::string workload = "agents";
  std::string sizes = "50,400";
  bool json = false;
};

struct FailuresCommand {
  std::string only;
  std::uint32_t sample = 0;
  std::uint64_t seed = 1;
  std::string trace;
  bool json = false;
};

struct FuzzCommand {
  bool overload = false;
  bool patterns = false;
  bool turnover = false;
  bool names = false;
  bool streams = false;
  bool no_clients = false;
  bool plans = false;
  std::string seeds;
  std::string trace;
  bool hard = false;
  bool encode = false;
  bool twice = false;
  bool hashes = false;
  bool rare = false;
  bool json = false;
};

struct TraceHashCommand {
  std::string path;
};

int run(const ScenarioCommand& command);
int run(const RingCommand& command);
int run(const ScribeCommand& command);
int run(const ChurnCommand& command);
int run(const DisasterCommand& command);
int run(const LinksCommand& command);
int run(const NamesCommand& command);
int run(const SubscriptionsCommand& command);
int run(const FailuresCommand& command);
int run(const FuzzCommand& command);
int run(const TraceHashCommand& command);

}  // namespace canopy::tools
