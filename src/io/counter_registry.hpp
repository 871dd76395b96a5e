// Remembers the declaration of every counter that this process has reported, because the public
// Counter has only a name and a value. Thread-safe.
#pragma once

#include <string_view>
#include <vector>

#include <canopy/inspect.hpp>

#include "base/text/counter_info.hpp"

namespace canopy {

// Appends to `counters`, which must outlive the sink.
CounterSink counter_sink(std::vector<Counter>& counters);

// Returns null if no sink has had this name. The declaration is never freed.
const CounterInfo* find_counter_info(std::string_view name);

}  // namespace canopy
