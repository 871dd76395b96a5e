#include "overlay/scribe/direct/direct_paths.hpp"

namespace canopy::scribe {
namespace {

// The records of a frame are handled in slices of this size.
constexpr std::size_t slice_records = 64;

}  // namespace

void DirectPaths::on(PeerRef from, const wire::DirectCall& call) {
  namespace step = direct::step;
  if (call.body.size() > core_.config.body_max) return;
  publishing_.heard_from(from);
  if (call.step == step::announce) return on_announcement(from, call);
  if (!call.origin) return;
  switch (call.step) {
    case step::ask:
    case step::withdraw:
    case step::deposit: return on_call_to_root(call);
    case step::complain: return on_complaint(from, call);
    case step::last:
    case step::unknown:
      if (from == call.origin) receiving_.on_call(call);
      return;
    default:
      if (call.origin == core_.self) publishing_.on_call(from, call);
  }
}

// The end of a stream must reach whichever peer is the root now.
void DirectPaths::on_call_to_root(const wire::DirectCall& call) {
  const Group* group = host_.table.find(call.group);
  const bool is_root = group && group->standing() == Standing::root;
  if (is_root || call.step == direct::step::ask) return serve(call, is_root);
  if (!group || !group->serves_as_root()) return post_.route(call.group, call);
  host_.roots.send_state_ahead(call.group);
  core_.send(host_.roots.record(call.group)->successor, call);
}

void DirectPaths::serve(const wire::DirectCall& call, bool known) {
  if (!call.origin || call.body.size() > core_.config.body_max) return;
  if (!known) {
    if (call.step == direct::step::deposit) return;
    const bool has_ended = call.step == direct::step::withdraw;
    return post_.send(call.origin,
                      direct::call_of(call.group, call.path(),
                                      has_ended ? direct::step::withdrawn : direct::step::recall));
  }
  const bool is_held = host_.roots.hold_in_doubt(call.group, call);
  if (is_held) return;
  Group& group = *host_.table.find(call.group);
  if (group.standing() == Standing::root) registry_.on_call(group, call);
}

// Either the member has missed the end of the path, or the root is to end it. The limit of hops
// ends a loop in the tree.
void DirectPaths::on_complaint(PeerRef from, wire::DirectCall call) {
  const Group* group = host_.table.find(call.group);
  if (!group || (from != core_.self && !group->children.contains(from))) return;
  if (!std::ranges::contains(group->paths(), call.path())) {
    if (from != core_.self) host_.table.announce_paths(*group, call.group, from);
  } else if (group->serves_as_root()) {
    serve(call, true);
  } else if (group->parent() && call.hops < core_.config.root_path_max) {
    ++call.hops;
    core_.send(group->parent(), std::move(call));
  }
}

void DirectPaths::on_announcement(PeerRef from, const wire::DirectCall& call) {
  Group* group = host_.table.find(call.group);
  if (group && group->parent() == from) receiving_.follow(*group, call.group, call.list);
}

void DirectPaths::on(PeerRef from, const wire::DirectData& data) {
  publishing_.heard_from(from);
  const auto collect = [&](const direct::Record& record, Buffer&& body) {
    records_.emplace_back(record, std::move(body));
    if (records_.size() < slice_records) return;
    handle_records(from);
    // The subscribers get this slice while its groups are still in the cache.
    if (from != core_.self) core_.upcalls.run(core_.events);
  };
  const bool is_well_formed = direct::for_each_record(data, collect);
  if (!is_well_formed) ++core_.counters.malformed;
  handle_records(from);
}

// Prefetches for the records ahead. With thousands of groups, most of the time would otherwise go
// to cache misses, one after the other.
void DirectPaths::handle_records(PeerRef from) {
  boost::container::small_vector<Id, slice_records> groups;
  boost::container::small_vector<std::uint32_t, slice_records> receipts;
  if (records_.size() > 2) {
    for (const auto& [record, body] : records_) {
      if (const auto* batch = std::get_if<direct::Batch>(&record))
        groups.push_back(receiving_.prefetch({from, batch->serial}));
      if (const auto* receipt = std::get_if<direct::Receipt>(&record))
        receipts.push_back(receipt->serial);
    }
  }
  const std::span<const Id> of_batches(groups.data(), groups.size());
  std::span<const std::uint32_t> receipts_left(receipts.data(), receipts.size());
  std::ptrdiff_t next_batch = groups.empty() ? 0 : -direct::Receiving::prefetch_distance;
  for (; next_batch < 0; ++next_batch) receiving_.prefetch(of_batches, next_batch);
  for (auto& [record, body] : records_) {
    if (const auto* batch = std::get_if<direct::Batch>(&record)) {
      receiving_.prefetch(of_batches, next_batch);
      ++next_batch;
      receiving_.on_batch(from, *batch, std::move(body));
    } else if (const auto* receipt = std::get_if<direct::Receipt>(&record)) {
      if (!receipts_left.empty()) {
        receipts_left = receipts_left.subspan(1);
        publishing_.prefetch(receipts_left);
      }
      publishing_.on_receipt(from, *receipt);
    } else if (const auto* sync = std::get_if<direct::Sync>(&record)) {
      receiving_.on_sync(from, *sync);
    } else if (const auto* beat = std::get_if<direct::Beat>(&record)) {
      on_beat(from, *beat);
    } else {
      publishing_.on_echo(from, std::get<direct::Echo>(record));
    }
  }
  records_.clear();
}

void DirectPaths::on_beat(PeerRef from, const direct::Beat& beat) {
  direct::Echo echo;
  direct::for_each_serial(beat.as_root, [&](std::uint32_t serial) {
    if (!registry_.on_beat({from, serial})) direct::add_serial(echo.unknown.as_root, serial);
  });
  direct::for_each_serial(beat.as_member, [&](std::uint32_t serial) {
    if (!receiving_.on_beat({from, serial})) direct::add_serial(echo.unknown.as_member, serial);
  });
  post_.add(from, echo);
}

bool DirectPaths::flush() {
  if (post_.is_idle()) return false;
  post_.flush();
  while (!post_.to_self().empty()) {
    const wire::Message message = post_.to_self().pop();
    if (const auto* call = get_if<wire::DirectCall>(&message)) {
      on(core_.self, *call);
    } else {
      on(core_.self, get<wire::DirectData>(message));
    }
  }
  post_.send_routed();
  return true;
}

void DirectPaths::unreachable(PeerRef peer) {
  publishing_.unreachable(peer);
  registry_.unreachable(peer);
}

void DirectPaths::peer_failed(PeerRef peer) {
  publishing_.peer_failed(peer);
  registry_.peer_failed(peer);
}

void DirectPaths::shut_down() {
  receiving_.leave_all();
  publishing_.end_all();
}

void DirectPaths::start_reviews() {
  if (review_at_ == never) review_at_ = core_.start_timer(core_.now() + post_.review_interval());
}

void DirectPaths::tick() {
  const MonoTime now = core_.now();
  if (receiving_.next_receipts() <= now) receiving_.send_receipts();
  if (publishing_.next_check() <= now) publishing_.check_receipts();
  if (review_at_ > now) return;
  review_at_ = never;
  if (publishing_.review()) start_reviews();
  if (registry_.review()) start_reviews();
  if (receiving_.review()) start_reviews();
}

MonoTime DirectPaths::next_deadline() const {
  return std::min({review_at_, receiving_.next_receipts(), publishing_.next_check()});
}

}  // namespace canopy::scribe
