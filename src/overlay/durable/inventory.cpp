#include "overlay/durable/inventory.hpp"

#include <algorithm>

#include "overlay/durable/calls.hpp"
#include "overlay/scribe/common/access.hpp"

namespace canopy::durable {

namespace {

constexpr std::size_t concurrent_scans_max = 16;
constexpr std::size_t listed_log_bytes_max = std::size_t{512} << 10;
// After this time the answer ends early. A scan for a prefix that few logs match would otherwise
// outlast the call.
constexpr Duration scan_time_max = std::chrono::seconds(2);

// A root keeps a group's state for a while after the last member has left.
bool is_joined(const scribe::Scribe& scribe, const Id& group) {
  const auto view = scribe.view(group);
  return view && (view->member || !view->children.empty());
}

}  // namespace

// One call of list(). It covers the group ids above `after`, up to and including `end`.
struct Inventory::Scan {
  struct Reader {
    std::shared_ptr<const LogShelf> shelf;
    std::optional<Id> after;
  };

  void end_at(const Id& id) { end = std::min(end.value_or(id), id); }

  // Ends the range where the logs up to `covered` fill an answer.
  void end_if_full(const std::optional<Id>& covered) {
    std::size_t count = 0;
    std::size_t bytes = 0;
    for (const auto& [id, log] : logs) {
      if (covered && id > *covered) return;
      bytes += log.ByteSizeLong();
      ++count;
      if (count > listed_groups_max || bytes > listed_log_bytes_max) return end_at(id);
    }
  }

  std::string prefix;
  std::optional<Id> after;
  OnAnswer done;
  MonoTime deadline;
  std::optional<Id> peer = {};        // The caller, if it asks with the rights of its peer.
  std::optional<PublicKey> key = {};  // The key of the token that the caller has proven.
  bool is_operator = false;
  bool lists_joined = false;
  std::vector<Reader> readers = {};  // A reader is removed at the end of its partition.
  std::multimap<Id, Listing::Log> logs = {};
  std::optional<Id> end = {};  // It is empty while the answer covers all remaining ids.
  Answer answer = {};
};

void Inventory::add_shelf(const std::shared_ptr<const LogShelf>& shelf) {
  std::erase_if(shelves_, [](const auto& known) { return known.expired(); });
  shelves_.push_back(shelf);
}

std::vector<std::shared_ptr<const LogShelf>> Inventory::shelves() {
  std::vector<std::shared_ptr<const LogShelf>> open;
  for (const auto& known : shelves_)
    if (auto shelf = known.lock()) open.push_back(std::move(shelf));
  return open;
}

void Inventory::list(const PeerDescriptor& from, const Call& call, const OnAnswer& done) {
  if (scans_ == concurrent_scans_max) return done(failure(errc::unavailable));
  ++scans_;
  const ListRequest& request = call.list();
  const auto scan = std::make_shared<Scan>(
      Scan{request.prefix(), id_in(request.after()), done, host_.env.now() + scan_time_max});
  scan->lists_joined = request.joined();
  if (request.as_peer()) scan->peer = from.id;
  const wire::ProofRef proof = proof_of(call);
  if (proof &&
      host_.scribe.access_control().allows(wire::Grant{false, {}, {proof->key}}, wire::Right::join,
                                           listing_id(), host_.env.peers().intern(from), proof))
    scan->key = proof->key;
  if (const auto& operators = host_.scribe.config().operators)
    scan->is_operator =
        (request.as_operator() && scribe::grants(*operators, from.id)) ||
        (scan->key && !operators->everybody && scribe::grants(*operators, *scan->key));
  add_definitions(*scan);
  for (auto& shelf : shelves()) scan->readers.push_back({std::move(shelf), scan->after});
  read_next(scan);
}

// Deleted groups are included, so that the caller can tell that another peer's replica is stale.
void Inventory::add_definitions(Scan& scan) const {
  std::map<Id, const wire::GroupState*> first;
  host_.scribe.for_each_root_state([&](const wire::GroupState& state) {
    if (scribe::is_internal(state.name)) return;
    if (state.group <= scan.after || !state.name.name.starts_with(scan.prefix)) return;
    if (scan.end && state.group > *scan.end) return;
    const bool is_defined = state.created || state.deleted();
    if (!is_defined && !(scan.lists_joined && is_joined(host_.scribe, state.group))) return;
    first.emplace(state.group, &state);
    if (first.size() <= listed_groups_max) return;
    first.erase(std::prev(first.end()));
    scan.end = first.rbegin()->first;
  });
  for (const auto& [id, state] : first) {
    Listing::Definition& listed = *scan.answer.mutable_listing()->add_definitions();
    listed.set_name(state->name.name);
    listed.set_creator(state->name.creator);
    listed.set_mode(static_cast<std::uint32_t>(state->mode));
    listed.set_life(state->life);
    listed.set_first_gateway(state->first_gateway);
    if (scribe::restricts_joining(state->access)) listed.set_join_mark(state->access->mark);
  }
}

// The partition that is furthest behind is read next, so no log far beyond the range is read.
void Inventory::read_next(const ScanPtr& scan) {
  const auto behind = std::ranges::min_element(scan->readers, {}, &Scan::Reader::after);
  if (behind == scan->readers.end()) {
    scan->end_if_full(std::nullopt);
    return finish(*scan);
  }
  if (const std::optional<Id> covered = behind->after; covered != scan->after) {
    scan->end_if_full(covered);
    if (host_.env.now() >= scan->deadline) scan->end_at(*covered);
    if (scan->end && *scan->end <= *covered) return finish(*scan);
  }
  behind->shelf->read(behind->after, [this, scan, behind](LogPage&& page) {
    for (const StoredLog& stored : page.logs) add_log(*scan, behind->shelf->pool, stored);
    if (page.failed) scan->answer.mutable_listing()->set_storage_failed(true);
    behind->after = page.next;
    if (!page.next) scan->readers.erase(behind);
    read_next(scan);
  });
}

void Inventory::add_log(Scan& scan, const std::string& pool, const StoredLog& stored) const {
  const wire::GroupState& group = stored.definition;
  if (!group.name.name.starts_with(scan.prefix)) return;
  Listing::Log& log = scan.logs.emplace(group.group, Listing::Log())->second;
  log.set_name(group.name.name);
  log.set_creator(group.name.creator);
  log.set_pool(pool);
  Head& head = *log.mutable_head();
  head.set_life(stored.head.life());
  head.set_age_ms_max(stored.head.age_ms_max());
  head.set_bytes_max(stored.head.bytes_max());
  head.set_keep_last(stored.head.keep_last());
  const wire::Grant& readers = scribe::grant_of(group.access, wire::Right::join);
  if (!readers.everybody) log.set_join_mark(group.access->mark);
  const bool may_read = readers.everybody || scan.is_operator ||
                        (scan.peer && scribe::grants(readers, *scan.peer)) ||
                        (scan.key && scribe::grants(readers, *scan.key));
  log.set_restricted(!may_read);
  if (log.restricted()) return;
  head.set_first(stored.head.first());
  head.set_last(stored.head.last());
  head.set_bytes(stored.head.bytes());
  log.mutable_consumers()->Add(stored.consumers.begin(), stored.consumers.end());
}

void Inventory::finish(Scan& scan) {
  --scans_;
  Listing& listing = *scan.answer.mutable_listing();
  if (scan.end) listing.set_end(id_field(*scan.end));
  for (auto& [id, log] : scan.logs)
    if (!scan.end || id <= *scan.end) *listing.add_logs() = std::move(log);
  scan.done(std::move(scan.answer));
}

}  // namespace canopy::durable
