// The options of join, publish and create, as the command, HTTP and the C library read them.
//
// call_options.cpp declares each option once, with its help, its values and its conflicts. A client
// only supplies the texts that it was given. Tokens, headers and access lists are left to it,
// because each client has its own way to pass them. Thread-safe.
#pragma once

#include <canopy/access.hpp>
#include <canopy/publish.hpp>
#include <canopy/subscription.hpp>

#include "clients/options/call_source.hpp"

namespace canopy::clients {

struct PublishChoices {
  PublishOptions options;
  bool to_one = false;
  bool wait = false;
  bool allow_empty = false;
  std::uint64_t require = 0;
};

struct CreateChoices {
  CreateOptions options;
  // Which of the options were given.
  std::optional<std::chrono::milliseconds> max_age;
  std::optional<std::uint64_t> max_size;
  std::optional<FlowPolicy> flow;
  bool keep_last = false;
};

enum class GroupCall : std::uint8_t { join, publish, create };

std::vector<const OptionSpec*> options_of(GroupCall call, Dialect dialect);

// These throw what CallSource::refuse() throws.
JoinOptions read_join(CallSource& source);
PublishChoices read_publish(CallSource& source);
CreateChoices read_create(CallSource& source);

}  // namespace canopy::clients
