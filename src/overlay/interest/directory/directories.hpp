// The interface of this folder: a peer's part in all directories, as publisher and as subscriber.
// Created groups and a bypassed table need directories; other messages use the interest table.
//
// No I/O. Not thread-safe. Scribe must not run completions after this object is destroyed.
#pragma once

#include "overlay/interest/directory/announcer.hpp"
#include "overlay/interest/directory/matcher.hpp"

namespace canopy::interest {

class Directories {
 public:
  Directories(const scribe::Config& config, scribe::Scribe& scribe, wire::Env& env)
      : narrow_(config, scribe, env, Scope::first_segment),
        wide_(config, scribe, env, Scope::all_names),
        matcher_(config, scribe, env) {}

  Matcher& matcher() noexcept { return matcher_; }
  // Implements scribe::Events::ready_to_publish for the patterns of one scope.
  bool ready_to_publish(const Id& group, const wire::GroupName& name, Scope scope) {
    return (scope == Scope::all_names ? wide_ : narrow_).ready_to_publish(group, name);
  }
  // This peer, as the group's root, has admitted a message that patterns of this scope match.
  void published_at_root(const Id& group, const wire::GroupName& name, Scope scope) {
    (scope == Scope::all_names ? wide_ : narrow_).published_at_root(group, name);
  }
  // The group's next message waits for a new announcement.
  void announce_again(const Id& group) {
    for (Announcer* announcer : {&narrow_, &wide_}) announcer->announce_again(group, true);
  }

  // Events of any group. on_multicast returns whether the message was for a directory.
  bool on_multicast(const wire::Multicast& message) {
    return narrow_.on_multicast(message) || wide_.on_multicast(message) ||
           matcher_.on_multicast(message);
  }
  // `reports` says whether the patterns of a directory may have missed a group.
  void on_lost(const Id& group, LossCause cause, bool reports) {
    for (Announcer* announcer : {&narrow_, &wide_}) announcer->on_lost(group);
    matcher_.on_lost(group, cause, reports);
  }
  void on_detached(const Id& group, boost::system::error_code reason) {
    for (Announcer* announcer : {&narrow_, &wide_}) announcer->on_detached(group);
    matcher_.on_detached(group, reason);
  }
  // The host calls this in each tick that wire::Env was asked for.
  void tick() {
    for (Announcer* announcer : {&narrow_, &wide_}) announcer->tick();
    matcher_.tick();
  }

  std::uint64_t requests() const noexcept { return narrow_.requests() + wide_.requests(); }
  std::uint64_t timeouts() const noexcept { return narrow_.timeouts() + wide_.timeouts(); }
  std::uint64_t missed_reports() const noexcept { return matcher_.missed_reports(); }

 private:
  Announcer narrow_;
  Announcer wide_;
  Matcher matcher_;
};

}  // namespace canopy::interest
