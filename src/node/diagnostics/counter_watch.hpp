// Turns the rises of watched counters into findings and log lines. No I/O.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include <canopy/inspect.hpp>

#include "base/text/counter_info.hpp"
#include "base/time.hpp"

namespace canopy::node {

class CounterWatch {
 public:
  static constexpr Duration interval = std::chrono::seconds(2);   // between routine observations
  static constexpr Duration log_pause = std::chrono::minutes(1);  // between one counter's lines
  static constexpr Duration memory =
      std::chrono::minutes(5);  // from the last rise to the warning's end

  // Takes any subset of the counters. All start at 0. One that falls continues from its new value.
  void observe(const std::vector<Counter>& counters, MonoTime now);
  // The rises that have not been logged yet, of the counters whose pause is over.
  std::vector<std::string> take_log_lines(MonoTime now);
  // `affected` names the objects behind some of the counters. Earlier rises have the severity `ok`.
  std::vector<Finding> findings(MonoTime now,
                                const std::map<std::string, std::string>& affected = {}) const;

 private:
  struct Reading {
    const CounterKind* row = nullptr;
    std::uint64_t value = 0;
    std::uint64_t rise = 0;  // since the latest warning began
    std::uint64_t unlogged = 0;
    MonoTime rose_at = {};
    MonoTime log_at = MonoTime::min();
  };

  std::map<std::string_view, Reading> readings_;
};

}  // namespace canopy::node
