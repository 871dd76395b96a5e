// The part of Bridges that checks a new bridge, and stores it:
//
//   add() -> admit() -> check_start() -> check_loop() -> store()
//
// A bridge that exists skips the checks, so that a program can add it at each start.
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include <canopy/error.hpp>
#include <canopy/pattern.hpp>

#include "base/error_text.hpp"
#include "base/text.hpp"
#include "base/text_reader.hpp"
#include "gateway/bridges/bridge.hpp"
#include "gateway/bridges/group_feeder.hpp"
#include "gateway/bridges/loop_check.hpp"
#include "storage/topic/api/call.hpp"

namespace canopy::detail {

using boost::system::error_code;

namespace {

error_code invalid_bridge(std::string_view text) {
  return with_text(errc::bad_name, ErrorCause::none, text);
}

error_code check_settings(const queue::BridgeName& name, const std::optional<ReplayStart>& from) {
  const std::string& source = name.group.name;
  if (!is_valid_name(name_in(source)) || !is_valid_name(name.group.creator)) return errc::bad_name;
  if (!feeds_group(name)) {
    const std::string filter = filter_in(source);
    return filter.empty() || pattern_error(filter).empty() ? error_code() : errc::bad_name;
  }
  if (from || source != name_in(source).append(to_group_suffix))
    return invalid_bridge(
        "a bridge into a group takes every message of its queue: `from`, `filter` and `by-key` "
        "are for a bridge from a group");
  if (is_hidden(name.queue))
    return invalid_bridge(
        "a topic feeds a group through a subscription: use `canopy topic subscribe TOPIC canopy "
        "GROUP`");
  return {};
}

}  // namespace

void Bridges::add(GroupName group, const std::string& queue, std::optional<ReplayStart> from,
                  Completion<BridgeInfo> done) {
  auto operation = Add::start(executor_, std::move(done));
  const std::lock_guard lock(mutex_);
  if (service_ == nullptr || is_closed_) return operation->fail(errc::shutting_down);
  const auto name = name_of(group, queue);
  if (!name) return operation->fail(errc::no_such_queue);
  if (const error_code error = check_settings(*name, from)) return operation->fail(error);
  // Either answer comes after that of start(), so admit() knows the existing bridges.
  ask(is_hidden(name->queue) ? queue::Action(topic::internal_call("OpenBridgeInbox", name->queue))
                             : queue::Action(queue::ListBridges{}),
      [addition = Addition{*name, from, operation}](Bridges& self, const queue::Outcome& outcome) {
        if (!outcome) return addition.operation->fail(bridge_error(outcome.error().code));
        if (const auto* listed = get_if<queue::ListBridgesResult>(&*outcome))
          self.reconcile(listed->bridges);
        self.admit(addition);
      });
}

void Bridges::admit(const Addition& addition) {
  const auto& [name, from, operation] = addition;
  if (const BridgePtr existing = find(name); existing || feeders_.contains(name)) {
    const auto answer = [asked = operation](error_code error, BridgeInfo info) {
      info.existed = true;
      asked->complete(error, std::move(info));
    };
    return store({existing ? existing->name : name, {}, Add::start(executor_, answer)});
  }
  const std::string group = name_in(name.group.name);
  if (looks_like_pattern(group) || trim_blanks(group) != group)
    return operation->fail(invalid_bridge(
        "a bridge copies one group, whose name has no wildcard and no surrounding space. To copy "
        "many names, bridge a durable group that has them as --subjects"));
  for (const auto& [other, feeder] : feeders_)
    if (feeds_group(name) && other.queue == name.queue)
      return operation->fail(with_text(errc::conflict, ErrorCause::none,
                                       "the queue already feeds the group " +
                                           shown_name(group_of(other), cluster_) +
                                           ", and each of its messages can be taken only once"));
  from ? check_start(addition) : check_loop(addition);
}

// A subscription that ends at once shows whether the group has a log with that place.
void Bridges::check_start(const Addition& addition) {
  const GroupName group = group_of(addition.name);
  JoinOptions options;
  options.from = addition.from;
  options.accept_anycast = false;
  options.token = trim_blanks(host_->token_of(group));
  node_.join(relative_name(group, cluster_), options,
             [self = shared_from_this(), addition](error_code error, const Subscription&) {
               error ? addition.operation->fail(error) : self->check_loop(addition);
             });
}

// It needs no lock. If the check is incomplete, the loop's feeder finds the loop later, and waits.
void Bridges::check_loop(const Addition& addition) {
  check_for_loop(host_, addition.name, [self = shared_from_this(), addition](const auto& verdict) {
    if (!verdict.loop.empty())
      return addition.operation->fail(with_text(errc::conflict, ErrorCause::none,
                                                "the bridge would close a loop: " + verdict.loop));
    const std::lock_guard lock(self->mutex_);
    if (self->service_ == nullptr) return addition.operation->fail(errc::shutting_down);
    self->store(addition);
  });
}

void Bridges::store(const Addition& addition) {
  const BridgePtr same = find(addition.name);  // It may have been added during the checks.
  queue::AddBridge action{same ? same->name : addition.name};
  if (addition.from) {
    action.position = Bridge::never_joined;
    action.cursor = Bridge::cursor_for(*addition.from);
  }
  ask(std::move(action),
      [operation = addition.operation](Bridges& self, const queue::Outcome& outcome) {
        if (outcome.has_error()) return operation->fail(bridge_error(outcome.error().code));
        const auto& stored = get<queue::Bridge>(*outcome);
        if (feeds_group(stored.name))
          return operation->complete({}, self.info(stored, *self.ensure_feeder(stored.name)));
        const BridgePtr bridge = self.ensure(stored);
        // A stored bridge fails its first attempt if the gateway is opened before the node starts.
        const bool is_retrying = bridge->membership == Bridge::Membership::retrying;
        if (bridge->is_joined() || (!bridge->problem.empty() && !is_retrying)) {
          operation->complete({}, self.info(*bridge));
        } else {
          bridge->additions.push_back(operation);
        }
      });
}

}  // namespace canopy::detail
