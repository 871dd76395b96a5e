#include "node/census_lists.hpp"

#include <algorithm>

#include "overlay/durable/inventory.hpp"
#include "overlay/peer/common/values.hpp"
#include "overlay/peer/log_trimming.hpp"

namespace canopy::node {
namespace {

using durable::Listing;
using MissingReasons = std::map<std::string, MissingPeer::Reason>;

constexpr std::size_t page_log_bytes_max = std::size_t{1} << 20;

MissingReasons unanswered_in(const calls::Census& census) {
  MissingReasons missing;
  for (const std::string& name : census.lost) missing[name] = MissingPeer::Reason::no_answer;
  for (const auto& [id, entry] : census.entries) {
    if (durable::error_of(entry.answer) != errc{})
      missing[entry.peer.name] = MissingPeer::Reason::no_answer;
    else if (entry.answer.listing().storage_failed())
      missing[entry.peer.name] = MissingPeer::Reason::storage_failed;
  }
  return missing;
}

std::vector<MissingPeer> to_missing_peers(const MissingReasons& reasons) {
  std::vector<MissingPeer> missing;
  for (const auto& [name, reason] : reasons) missing.push_back({name, reason});
  return missing;
}

// What the peers have said about one id.
struct GroupAccounts {
  struct Log {
    const Listing::Log* log = nullptr;
    const PeerDescriptor* gateway = nullptr;
  };

  // The latest life wins, and within it the peer that is the root or nearest to being it.
  void add(const Id& group, const Id& peer, const Listing::Definition& told) {
    const bool is_better = definition == nullptr || told.life() > definition->life() ||
                           (told.life() == definition->life() && closer_to(group, peer, source));
    if (!is_better) return;
    definition = &told;
    source = peer;
  }

  // A log that is being moved is in two places for a moment.
  void add(const PeerDescriptor& gateway, const Listing::Log& told) {
    Log& known = logs[told.head().life()];
    if (known.log == nullptr || known.log->head().last() < told.head().last())
      known = {&told, &gateway};
  }

  const Listing::Definition* definition = nullptr;
  Id source;
  std::map<std::uint32_t, Log> logs;  // by life
};

template <class Named>
Id listed_id(const Named& named) {
  return scribe::group_id({named.name(), named.creator()}, Id::bits);
}

std::map<Id, GroupAccounts> accounts_in(const calls::Census& census) {
  std::map<Id, GroupAccounts> groups;
  for (const auto& [peer, entry] : census.entries) {
    for (const Listing::Definition& definition : entry.answer.listing().definitions()) {
      const Id id = listed_id(definition);
      groups[id].add(id, peer, definition);
    }
    for (const Listing::Log& log : entry.answer.listing().logs())
      groups[listed_id(log)].add(entry.peer, log);
  }
  return groups;
}

// The range that all answers cover.
std::optional<Id> common_end(const calls::Census& census) {
  std::optional<Id> common;
  for (const auto& [peer, entry] : census.entries)
    if (const auto end = durable::id_in(entry.answer.listing().end()))
      common = std::min(common.value_or(*end), *end);
  return common;
}

const std::string& root_name(const calls::Census& census, const Id& group) {
  const auto nearer = [&](const auto& a, const auto& b) {
    return closer_to(group, a.first, b.first);
  };
  return std::ranges::min_element(census.entries, nearer)->second.peer.name;
}

ListedLog to_listed_log(const GroupAccounts::Log& stored, const Listing::Definition* definition,
                        bool all_answered) {
  const durable::Head& head = stored.log->head();
  ListedLog log{
      stored.log->pool(), stored.gateway->name, all_answered, stored.log->restricted(), {}};
  if (definition != nullptr) {
    log.orphaned = definition->life() > head.life();
    // The gateway has applied a list that the group no longer has.
    log.restricted |= definition->life() == head.life() && definition->join_mark() != 0 &&
                      definition->join_mark() != stored.log->join_mark();
  }
  log.history.retention = retention_of(head);
  if (log.restricted) return log;
  log.history.first = head.first();
  log.history.last = head.last();
  log.history.bytes = head.bytes();
  for (const durable::Consumer& consumer : stored.log->consumers())
    log.history.consumers[consumer.name()] = consumer.position();
  return log;
}

bool needs_row_of_its_own(const GroupAccounts& group) {
  if (group.definition == nullptr || group.definition->life() % 2 == 1) return false;
  return group.logs.lower_bound(group.definition->life()) == group.logs.end();
}

}  // namespace

GroupList to_group_list(const calls::Census& census) {
  MissingReasons missing = unanswered_in(census);
  const bool all_answered = missing.empty() && !census.truncated;
  std::optional<Id> end = common_end(census);
  GroupList list;
  list.complete = all_answered;
  std::optional<Id> previous;
  std::size_t log_bytes = 0;
  for (const auto& [id, group] : accounts_in(census)) {
    if (end && id > *end) break;
    const std::size_t rows = group.logs.size() + (needs_row_of_its_own(group) ? 1 : 0);
    if (previous && (list.groups.size() + rows > durable::listed_groups_max ||
                     log_bytes > page_log_bytes_max)) {
      end = previous;
      break;
    }
    previous = id;
    const std::string& root = root_name(census, id);
    for (const auto& [life, stored] : group.logs) {
      log_bytes += stored.log->ByteSizeLong();
      list.groups.push_back({{stored.log->name(), stored.log->creator()},
                             GroupMode::durable,
                             root,
                             to_listed_log(stored, group.definition, all_answered)});
    }
    if (!needs_row_of_its_own(group)) continue;
    const Listing::Definition& defined = *group.definition;
    const auto mode = static_cast<GroupMode>(defined.mode());
    list.groups.push_back({{defined.name(), defined.creator()}, mode, root, std::nullopt});
    if (mode != GroupMode::durable) continue;
    list.complete = false;
    const std::string& gateway = defined.first_gateway();
    if (!gateway.empty() && !census.entries.contains(Id::hash_of(gateway)))
      missing[gateway] = MissingPeer::Reason::not_in_ring;
  }
  std::ranges::stable_sort(list.groups, {}, &ListedGroup::name);
  if (end) list.next = to_key(*end);
  list.missing = to_missing_peers(missing);
  return list;
}

std::vector<MissingPeer> unanswered_peers(const calls::Census& census) {
  return to_missing_peers(unanswered_in(census));
}

PeerList to_peer_list(const calls::Census& census) {
  PeerList list;
  for (const auto& [id, entry] : census.entries) {
    if (entry.answer.error() != 0) continue;
    const Listing::Process& process = entry.answer.listing().process();
    list.peers.push_back({to_key(id), entry.peer.name, process.version(),
                          std::chrono::milliseconds(process.uptime_ms()),
                          std::chrono::milliseconds(process.cpu_ms()), process.memory_bytes(),
                          process.open_files(), process.gateway_url()});
  }
  std::ranges::sort(list.peers, {}, &PeerReport::name);
  list.missing = unanswered_peers(census);
  list.complete = list.missing.empty() && !census.truncated;
  return list;
}

}  // namespace canopy::node

const char* canopy::to_string(MissingPeer::Reason reason) noexcept {
  switch (reason) {
    case MissingPeer::Reason::old_version: return "old_version";
    case MissingPeer::Reason::storage_failed: return "storage_failed";
    case MissingPeer::Reason::not_in_ring: return "not_in_ring";
    case MissingPeer::Reason::no_answer: break;
  }
  return "no_answer";
}
