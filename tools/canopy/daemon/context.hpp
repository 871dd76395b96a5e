// A running command's connection, and the questions to the daemon that many commands ask.
#pragma once

#include <optional>
#include <string>

#include <boost/json/object.hpp>
#include <fmt/format.h>

#include "canopy/daemon/client.hpp"
#include "canopy/input/input.hpp"
#include "node/client/queries.hpp"

namespace canopy::tools {

struct Context {
  Client& client;
  bool json = false;
  std::optional<Duration> timeout;

  InputLimit payload_limit() const;  // of the daemon

  // Of a command that is answered at once; now + --timeout, or 30 s.
  Client::Deadline deadline() const;

  // Runs an operation of the library, such as client::tree(), and returns its result. The
  // library's client and the promise are added to the arguments. Throws Failure.
  template <class... Result>
  auto ask(const auto& operation, const auto&... arguments) const {
    auto outcome = client.outcome_of<Result...>(
        [&](const auto& done) { operation(client.library(), arguments..., done); }, deadline());
    if (const error_code error = std::get<0>(outcome)) throw to_failure(error);
    if constexpr (sizeof...(Result) != 0) return std::move(std::get<1>(outcome));
  }
  // Prints the object with --json, and otherwise the text.
  void report(const boost::json::object& object, std::string_view text) const;
};

// For Context::ask(): the overloads of client::perform().
inline constexpr auto perform = [](auto&... arguments) { client::perform(arguments...); };

// "NAME" or "NAME@CREATOR"; the creator stays empty if there is none.
GroupName parse_group(const std::string& text);
// The cluster's name, which is the creator of groups named without one.
const std::string& cluster_name(const Context& context);

// The group that a command line names, its creator filled in.
GroupName group_of(const Context& context, const std::string& text);
Key id_of(const GroupName& group);

// Runs one of the daemon's verbs. The group's name is empty for a verb that has none.
boost::json::object call_verb(const Context& context, const std::string& verb,
                              const GroupName& group, const std::string& token,
                              const boost::json::object& parameters = {});

// What `ask` returns; a failure of it names the group.
template <class Ask>
auto about(const std::string& group, const Ask& ask) {
  try {
    return ask();
  } catch (const UsageError&) {
    throw;
  } catch (const Failure& failure) {
    throw Failure(fmt::format("{}: {}", group, failure.what()), failure);
  }
}

// Says how to become a manager, if it is the group's access list that has denied a request.
Failure with_manager_advice(const Failure& denial);

// Like about(), for what needs the right to manage the group.
template <class Ask>
auto managing(const std::string& group, const Ask& ask) {
  try {
    return about(group, ask);
  } catch (const Failure& failure) {
    if (!failure.is(errc::denied)) throw;
    throw with_manager_advice(failure);
  }
}

}  // namespace canopy::tools
