// A gateway's cache of group definitions, which it needs to apply access lists.
//
// The group's root is the authority, and the log keeps a copy. Each refresh reconciles the two: it
// updates the copy, deletes the log of a deleted group, or restores a definition that the ring has
// forgotten because its peers have no data directories. The ring also records that a log has been
// deleted, so one that a restore brings back is recognised, and undoes the deletion.
// A log whose name belongs to another one is set aside (rivals.hpp).
#pragma once

#include <map>
#include <set>

#include "overlay/durable/finder.hpp"
#include "overlay/wire/durable_messages.hpp"

namespace canopy::durable {

// Executes a call in the partition that owns the log. It never completes within the call.
using Storage = std::function<void(const Id& group, const Call& call, const OnAnswer& done)>;
// Looks for a log at all gateways, like Finder::find().
using FindLog = std::function<void(const Call& probe, const Finder::Found& found)>;

class Definitions {
 public:
  // The error is no_such_group or unavailable.
  using Known = std::function<void(errc, const wire::GroupState&)>;

  // `store` identifies the storage, and must outlive this object.
  Definitions(Host& host, Storage storage, FindLog find, const std::uint64_t& store)
      : host_(host), storage_(std::move(storage)), find_(std::move(find)), store_(store) {}

  // Returns null unless the definition was confirmed in the last two seconds.
  const wire::GroupState* recent(const Id& group);
  // Completes with a definition that was fetched after this call.
  void refresh(const Id& group, Known known);
  // Like refresh(), but shares a fetch that is under way. Callers complete in their order.
  void await(const Id& group, Known known);
  // Within a completion: the name of the gateway that stores the log, or "" if this one does.
  std::string other_owner(const Id& group) const;

 private:
  struct Entry {
    wire::GroupState state;
    MonoTime expires{};
    std::string owner;              // The name of the gateway that stores the log.
    std::vector<Known> this_fetch;  // It is empty exactly while no fetch is under way.
    std::vector<Known> next_fetch;  // These callers came after the current fetch began.
  };

  // These are the steps of a fetch. `stored` is the log's copy of the definition, and `current` is
  // the root's. Every path ends in finish().
  void fetch(const Id& group);
  void ask_root(const wire::GroupState& stored);
  void reconcile(const wire::GroupState& stored, const wire::GroupState& current);
  void update(const wire::GroupState& stored, const wire::GroupState& current);
  void find_older_log(const wire::GroupState& stored, const wire::GroupState& current);
  void set_aside(const wire::GroupState& stored);
  void report_set_aside(const wire::GroupState& state);
  void reinstate(const wire::GroupState& stored, const wire::GroupState& current);
  void record_removal(wire::GroupState current);
  void finish(const Id& group, errc error, const wire::GroupState& state = {});

  Host& host_;
  const Storage storage_;
  const FindLog find_;
  const std::uint64_t& store_;
  std::map<Id, Entry> entries_;
  // The restored logs whose names are taken, and that the operator has been warned of.
  std::set<Id> warned_of_restore_;
};

}  // namespace canopy::durable
