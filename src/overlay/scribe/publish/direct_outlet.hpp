// Where the Publisher meets its direct paths (../direct/README.md). It asks for a path when one
// would pay, and puts the messages that take it into their stream.
//
// It knows nothing of the publishes that wait for a root. A part of a Scribe node. Not thread-safe.
#pragma once

#include "overlay/scribe/direct/direct_paths.hpp"
#include "overlay/scribe/publish/pending_publish.hpp"
#include "overlay/scribe/publish/root_cache.hpp"
#include "overlay/scribe/state/group_table.hpp"

namespace canopy::scribe {

class LazyRecovery;

class DirectOutlet {
 public:
  using Path = direct::Publishing::Path;
  using Way = direct::Publishing::Way;

  DirectOutlet(Environment& core, const GroupTable& table, LazyRecovery& recovery,
               DirectPaths::Owner& direct)
      : core_(core), table_(table), recovery_(recovery), direct_(direct) {}

  // Asks the root for a path if this publish suggests that one would pay.
  void ask_for_path(const PendingPublish& publish, const CachedRoot* cached);
  // Whether even a group's first message waits for a path.
  bool is_eager() const { return direct_.paths && direct_.paths->publishing().is_eager(); }
  // Returns the path that takes a new publish at once, or null.
  Path* ready_path(const wire::GroupName& name, wire::AckMode ack, std::size_t bytes,
                   const PublishTerms& terms);
  Way way_of(const PendingPublish& queued);

  void send(Path& path, direct::Outgoing&& message);
  // way_of() must have returned Way::direct for it.
  void send(PendingPublish&& publish);
  // See Scribe::prefetch_publishes().
  void prefetch(std::span<const std::string_view, 4> names);

 private:
  Environment& core_;
  const GroupTable& table_;
  LazyRecovery& recovery_;
  DirectPaths::Owner& direct_;
};

}  // namespace canopy::scribe
