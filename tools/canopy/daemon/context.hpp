// A running command's connection, and the questions to the daemon that many commands ask.
#pragma once

#include <optional>
#include <string>

#include <boost/json/object.hpp>
#include <fmt/format.h>

#include "canopy/daemon/client.hpp"
#include "canopy/input/input.hpp"

namespace canopy::tools {

struct Context {
  Client& client;
  bool json = false;
  std::optional<Duration> timeout;

  InputLimit payload_limit() const;  // of the daemon

  // Of a command that is answered at once; now + --timeout, or 30 s.
  Client::Deadline deadline() const;

  template <class Answer>
  Answer ask(control::RequestEnvelope request, std::string* body = nullptr) const {
    return client.ask<Answer>(std::move(request), deadline(), body);
  }
  // Prints the object with --json, and otherwise the text.
  void report(const boost::json::object& object, std::string_view text) const;
};

// "NAME" or "NAME@CREATOR"; the creator stays empty if there is none.
wire::GroupName parse_group(const std::string& text);
// The cluster's name, which is the creator of groups named without one.
std::string cluster_name(Context& context);

// The group that a command line names, its creator filled in.
wire::GroupName group_of(Context& context, const std::string& text);
Id id_of(const wire::GroupName& group);

// The token matters only with --server.
control::Access access_of(Context& context, const wire::GroupName& group, const std::string& token);

// Runs one of the daemon's verbs. The group's name is empty for a verb that has none.
boost::json::object call_verb(Context& context, const std::string& verb,
                              const wire::GroupName& group, const std::string& token,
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
