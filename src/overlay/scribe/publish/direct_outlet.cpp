#include "overlay/scribe/publish/direct_outlet.hpp"

#include "base/text/daemon_groups.hpp"
#include "overlay/scribe/common/housekeeping.hpp"
#include "overlay/scribe/recovery/recovery.hpp"

namespace canopy::scribe {
namespace {

// A publisher asks for a path if its previous message is at most so many heartbeats old.
constexpr int regular_heartbeats = 3;
// With so many paths, sharing frames pays even where this node is the root.
constexpr std::size_t many_paths = 32;

// Whether the publish must go through the root, even while this node holds a path.
bool needs_root(const PendingPublish& publish) {
  return publish.message.ack == wire::AckMode::members || publish.message.stored ||
         is_request(publish);
}

}  // namespace

void DirectOutlet::ask_for_path(const PendingPublish& publish, const CachedRoot* cached) {
  const wire::Publish& message = publish.message;
  if (!core_.config.sends_directly || !core_.events.allows_direct_paths() || needs_root(publish) ||
      is_housekeeping(message.name) || message.name.name == placement_group_name)
    return;
  PeerRef root = core_.self;
  if (const Group* group = table_.find(message.group); group && group->serves_as_root()) {
    const bool has_many =
        is_eager() || (direct_.paths && direct_.paths->publishing().size() >= many_paths);
    // The root sends to its own children directly anyway, so a path saves a hop only for the
    // members below them.
    const auto gains = [&](const Child& child) {
      return has_many || child.below.members > child.below.itself;
    };
    if (!direct::allows_paths(*group) || std::ranges::none_of(group->children, gains)) return;
  } else if (cached) {
    if (cached->ordered || !cached->has_members || cached->window == 0) return;
    const MonoTime regular_until =
        cached->confirmed + regular_heartbeats * core_.config.heartbeat_interval;
    if (!is_eager() && core_.now() >= regular_until) return;
    root = cached->root;
  } else if (is_eager()) {
    root = {};
  } else {
    return;
  }
  direct_.make_paths().publishing().ask(message.group, message.name, root);
}

DirectOutlet::Path* DirectOutlet::ready_path(const wire::GroupName& name, wire::AckMode ack,
                                             std::size_t bytes, const PublishTerms& terms) {
  if (!direct_.paths || ack == wire::AckMode::members || terms.replies_until != MonoTime{} ||
      terms.labels || terms.may_leave)
    return nullptr;
  direct::Publishing& publisher = direct_.paths->publishing();
  Path* path = publisher.find(name);
  const bool is_ready = path && !core_.events.stores(path->group, name) &&
                        publisher.way_of(*path, bytes, false) == Way::direct;
  return is_ready ? path : nullptr;
}

// A name passes through four calls on its way to `names[0]`. Each step follows the pointers that an
// earlier step has prefetched.
void DirectOutlet::prefetch(std::span<const std::string_view, 4> names) {
  if (!direct_.paths) return;
  const direct::Publishing& publisher = direct_.paths->publishing();
  const recovery::SendHistory& history = recovery_->source().history();
  if (const auto* path = publisher.guess(names[3])) prefetch_objects(*path);
  if (const auto* path = publisher.guess(names[2])) {
    history.streams().prefetch_slot(path->group);
    prefetch_target(path->last.body.slab(), 1);
    if (path->kept.capacity() != 0)
      prefetch_bytes(path->kept.array_one().first, sizeof(direct::Sender::Kept));
  }
  if (const auto* path = publisher.guess(names[1])) history.streams().prefetch_entry(path->group);
  if (const auto* path = publisher.guess(names[0])) history.prefetch_end(path->group);
}

void DirectOutlet::send(Path& path, direct::Outgoing&& message) {
  static_assert(direct::Batch::in_filters == recovery::KeptBatch::in_filters &&
                direct::Batch::in_routes == recovery::KeptBatch::in_routes);
  const auto flags = static_cast<std::uint16_t>(
      message.flags & (direct::Batch::in_filters | direct::Batch::in_routes));
  message.chain =
      recovery_->source().keep(path.group, message.last_id, message.count, flags, message.body);
  direct_.paths->publishing().send(path, std::move(message));
}

DirectOutlet::Way DirectOutlet::way_of(const PendingPublish& queued) {
  const wire::Publish& message = queued.message;
  Path* path = direct_.paths ? direct_.paths->publishing().find(message.group) : nullptr;
  if (!path || path->name != message.name) return Way::tree;
  return direct_.paths->publishing().way_of(*path, message.body.size(), needs_root(queued));
}

void DirectOutlet::send(PendingPublish&& publish) {
  wire::Publish& message = publish.message;
  send(*direct_.paths->publishing().find(message.group),
       {std::move(message.body), message.id.sequence, message.count, publish.offset,
        direct::flags_of(message, message.ack), std::move(publish.done),
        std::move(publish.on_wait)});
}

}  // namespace canopy::scribe
