#include "storage/dispatch/ring_directory.hpp"

#include <algorithm>
#include <filesystem>
#include <limits>
#include <tuple>

#include "base/user_file.hpp"
#include "io/durable_file.hpp"
#include "io/log.hpp"

namespace canopy::routing {

using namespace std::chrono_literals;

namespace {

constexpr const char* homes_file = "queue-homes";
constexpr std::size_t homes_bytes_max = std::size_t{256} << 20;
constexpr std::size_t lost_queues_max = 100'000;  // of a gateway, besides those of its latest store
constexpr const char* reserve_extension = "reserve";
// Longer than a creation can take.
constexpr Duration reservation_time = 30s;
constexpr std::size_t forgotten_gateways_max = 256;
constexpr queue::Millis unknown_creation = std::numeric_limits<queue::Millis>::max();

RequestPtr reservation_of(const QueueName& name, const PartitionId& home) {
  return std::make_shared<Request>(
      Request{queue::Caller::local_root(name.account),
              queue::ExtensionCall{reserve_extension, name, queue::buffer_from(queue::pack(home))},
              nullptr, true});
}

// A queue that has just migrated is on two lists for a moment, with one time of creation.
bool are_twins(const op::NameInfo& one, const op::NameInfo& other) {
  return one.generation == other.generation ||
         (one.created != other.created && std::max(one.created, other.created) != unknown_creation);
}

queue::Error unsettled() {
  return queue::not_executed_because("the gateway has not joined the ring yet");
}

}  // namespace

RingDirectory::RingDirectory(Loop& loop, LocalPartitions& local, Dispatcher& dispatcher,
                             PartitionId own, std::string data_directory)
    : loop_(loop),
      dispatcher_(dispatcher),
      own_(std::move(own)),
      data_directory_(std::move(data_directory)) {
  load();
  std::erase_if(stores_,
                [](const auto& entry) { return entry.second.removed && entry.second.never_used; });
  stores_[own_.pool].removed = false;
  for (const auto& [pool, store] : stores_) pools_.by_name[pool].removed = store.removed;
  local.intercept(reserve_extension,
                  [this](const queue::ExtensionCall& call) { return grant(call); });
  loop.every(250ms, [this] {
    std::erase_if(reservations_,
                  [now = loop_.now()](const auto& entry) { return entry.second.expires < now; });
    save();
  });
}

void RingDirectory::load() {
  const std::string path = data_directory_ + '/' + homes_file;
  if (data_directory_.empty() || !std::filesystem::exists(path)) return;
  if (auto stored =
          queue::unpack<decltype(stores_)>(queue::buffer_from(read_file(path, homes_bytes_max))))
    stores_ = *std::move(stored);
  else
    log::warn(
        "{} is damaged: the queues of other gateways are unknown until they announce themselves",
        path);
}

void RingDirectory::save() {
  if (data_directory_.empty() || !unsaved_ || saving_.exchange(true)) return;
  unsaved_ = false;
  disk_.post([this, bytes = queue::pack(stores_)] {
    if (const auto error = node::replace_file(data_directory_, homes_file, bytes))
      log::warn("cannot write {}/{}: {}", data_directory_, homes_file, error.message());
    saving_ = false;
  });
}

bool RingDirectory::announced(const GatewayAddress& gateway, std::uint64_t version,
                              const std::string& store, bool is_temporary) {
  const PartitionId partition = placement::embedded_partition(gateway.peer.name);
  const GatewayAddress known = dispatcher_.owner(partition);
  if (gateway.peer.incarnation < known.peer.incarnation && dispatcher_.is_available(partition))
    return false;
  if (!stores_.contains(partition.pool)) stores_[partition.pool].never_used = true;
  std::erase(forgotten_, partition.pool);
  Contact& contact = contacts_[partition.pool];
  contact.announced_version = gateway.id + version;
  contact.has_disk = !store.empty();
  contact.is_temporary = is_temporary;
  if (known.id != gateway.id) {
    contact.is_drained = false;
    contact.expected.clear();  // a new process has no creation under way
  }
  note_identity(partition.pool, store);
  dispatcher_.set_owner(partition, gateway);
  pools_.by_name[partition.pool].removed = stores_[partition.pool].removed = false;
  fetch(partition, contact.announced_version);
  return known.id != gateway.id;
}

void RingDirectory::note_identity(const std::string& pool, const std::string& identity) {
  Store& store = stores_[pool];
  if (identity.empty() || identity == store.identity) return;
  unsaved_ = true;
  if (std::exchange(store.identity, identity).empty() || store.queues.empty()) return;
  log::warn(
      "{} has another data directory than before: topics keep their deliveries for its {} "
      "queues until those are restored or created again",
      pool, store.queues.size());
  if (store.lost.size() > lost_queues_max) store.lost.clear();
  store.lost.insert(store.queues.begin(), store.queues.end());
}

std::optional<std::string> RingDirectory::lost_in(const QueueName& name) const {
  for (const auto& [pool, store] : stores_)
    if (store.lost.contains(name)) return pool;
  return std::nullopt;
}

std::map<std::string, std::vector<QueueName>> RingDirectory::lost_queues() const {
  std::map<std::string, std::vector<QueueName>> all;
  for (const auto& [pool, store] : stores_)
    for (const auto& entry : store.lost) all[pool].push_back(entry.first);
  return all;
}

void RingDirectory::forget_lost_queues(const std::string& pool) {
  if (const auto found = stores_.find(pool); found != stores_.end()) found->second.lost.clear();
  unsaved_ = true;
}

void RingDirectory::fetch(const PartitionId& partition, std::uint64_t version) {
  Contact& state = contacts_[partition.pool];
  if (state.version == version || std::exchange(state.fetching, true)) return;
  list_names(dispatcher_, partition,
             [this, pool = partition.pool, version](const Listing& listing) {
               const auto found = contacts_.find(pool);
               if (found == contacts_.end()) return;
               found->second.fetching = false;
               if (listing) accept_list(pool, version, *listing);
             });
}

void RingDirectory::accept_list(const std::string& pool, std::uint64_t version, op::NamePage list) {
  Contact& contact = contacts_.at(pool);
  for (const op::NameInfo& info : list.names) contact.expected.erase(info.name);
  std::erase_if(contact.expected,
                [this](const auto& entry) { return entry.second <= loop_.now(); });
  // A list that may be incomplete is fetched again. An empty one proves nothing while data moves.
  const bool is_moving = list.names.empty() && (list.has_arrivals || list.has_exports);
  contact.version = is_moving || !contact.expected.empty() ? 0 : version;
  for (const auto& [name, info] : stores_.at(pool).queues)
    if (contact.expected.contains(name)) list.names.push_back(info);
  set_queues(pool, list.names);
}

void RingDirectory::set_queues(const std::string& pool, const std::vector<op::NameInfo>& names) {
  auto& queues = stores_.at(pool).queues;
  if (queues.empty() && names.empty()) return;
  const std::set<QueueName> known_twins = twins();
  stores_.at(pool).never_used = false;
  queues.clear();
  for (const op::NameInfo& info : names) queues[info.name] = info;
  for (auto& entry : stores_)
    std::erase_if(entry.second.lost, [&](const auto& lost) { return queues.contains(lost.first); });
  unsaved_ = true;
  for (const QueueName& twin : twins())
    if (!known_twins.contains(twin))
      log::warn(
          "the queue {} exists both here and on another gateway: each serves its own "
          "until you empty and delete one",
          twin.name);
}

// Only one who has heard the gateway lately can know better than this gateway's record of a
// removal.
void RingDirectory::learn(const std::string& pool, const std::vector<op::NameInfo>& names,
                          bool is_firsthand) {
  if (pool == own_.pool || has_heard(pool)) return;
  Store& store = stores_[pool];
  if (store.removed && !is_firsthand) return;
  store.removed = false;
  store.never_used = false;
  pools_.by_name[pool].removed = false;
  for (const op::NameInfo& info : names) store.queues.emplace(info.name, info);
  unsaved_ = true;
}

void RingDirectory::remove(const std::string& pool) {
  if (pool == own_.pool || !stores_.contains(pool)) return;
  stores_[pool] = {{}, true};
  contacts_.erase(pool);
  pools_.by_name[pool].removed = true;
  std::erase_if(reservations_, [&](const auto& entry) { return entry.second.home.pool == pool; });
  unsaved_ = true;
}

void RingDirectory::forget(const std::string& pool) {
  log::info("forgot the pool {}: its gateway has gone, and no queue is known there", pool);
  const bool never_used = stores_.at(pool).never_used;
  remove(pool);
  stores_.at(pool).never_used = never_used;
  forgotten_.push_back(pool);
  if (forgotten_.size() <= forgotten_gateways_max) return;
  if (const std::string& oldest = forgotten_.front(); stores_.at(oldest).never_used) {
    stores_.erase(oldest);
    pools_.by_name.erase(oldest);
  }
  forgotten_.pop_front();
}

bool RingDirectory::forget_if_empty(const std::string& pool) {
  const auto found = stores_.find(pool);
  if (found == stores_.end() || pool == own_.pool || dispatcher_.is_available({pool, 0}))
    return false;
  const Store& store = found->second;
  if (store.removed || !store.queues.empty() || !store.lost.empty()) return false;
  forget(pool);
  return true;
}

void RingDirectory::stopped(const GatewayAddress& gateway, bool is_empty) {
  const PartitionId partition = placement::embedded_partition(gateway.peer.name);
  const auto found = stores_.find(partition.pool);
  if (found == stores_.end() || partition == own_ || dispatcher_.owner(partition).id != gateway.id)
    return;
  dispatcher_.set_owner(partition, {});
  if (!is_empty) return;
  set_queues(partition.pool, {});
  forget_if_empty(partition.pool);
}

void RingDirectory::forget_absent_gateways() {
  std::vector<std::string> listed;
  for (const auto& [pool, contact] : contacts_)
    if (contact.version != 0 && contact.version == contact.announced_version)
      listed.push_back(pool);
  for (const std::string& pool : listed) forget_if_empty(pool);
}

void RingDirectory::mark_drained(const std::string& pool) {
  if (const auto found = contacts_.find(pool); found != contacts_.end())
    found->second.is_drained = true;
}

placement::Pools RingDirectory::drain_targets(const std::string& pool) const {
  const bool needs_disk = !contacts_.contains(pool) || contacts_.at(pool).has_disk;
  std::map<std::tuple<bool, bool, bool>, placement::Pools> by_drawbacks;
  for (const auto& [other, contact] : contacts_)
    if (other != pool && dispatcher_.is_available({other, 0}) && (contact.has_disk || !needs_disk))
      by_drawbacks[{contact.is_temporary, contact.is_drained, !contact.has_disk}]
          .by_name[other]
          .weight = 1;
  return by_drawbacks.empty() ? placement::Pools() : by_drawbacks.begin()->second;
}

std::optional<Home> RingDirectory::listed_home(const QueueName& name) const {
  std::optional<Home> oldest;
  queue::Millis created = 0;
  for (const auto& [pool, store] : stores_) {
    const auto found = store.queues.find(name);
    if (found == store.queues.end()) continue;
    if (pool == own_.pool) return Home{own_, found->second.generation};
    if (oldest && created <= found->second.created) continue;
    oldest = Home{{pool, 0}, found->second.generation};
    created = found->second.created;
  }
  return oldest;
}

void RingDirectory::find(const QueueName& name, Found found) {
  search(dispatcher_, {own_}, name, [this, name, found = std::move(found)](const Lookup& own) {
    if (!own || *own) return found(own);
    stores_[own_.pool].queues.erase(name);
    found(settled_ ? Lookup(listed_home(name)) : Lookup(unsettled()));
  });
}

// The entry stands until that gateway lists the name, or omits it after `reservation_time`.
void RingDirectory::record(const QueueName& name, const Home& home) {
  for (auto& [pool, contact] : contacts_)
    if (home.generation > 0 && pool != home.partition.pool)
      contact.expected.erase(name);  // the queue has moved on
  const auto store = stores_.find(home.partition.pool);
  if (store == stores_.end() || store->second.removed) return;
  const op::NameInfo info{name, home.generation, unknown_creation};
  if (!store->second.queues.emplace(name, info).second) return;
  store->second.never_used = false;
  Contact& contact = contacts_[store->first];
  contact.version = 0;
  contact.expected[name] = loop_.now() + reservation_time;
  unsaved_ = true;
}

void RingDirectory::reserve(const QueueName& name, const placement::Penalties& /*penalties*/,
                            Found found) {
  find(name, [this, name, found = std::move(found)](const Lookup& listed) {
    if (!listed || (*listed && ((*listed)->partition == own_ ||
                                !dispatcher_.is_available((*listed)->partition))))
      return found(listed);
    search(dispatcher_, partitions(), name, [this, name, found](const Lookup& existing) {
      if (!existing || *existing) return found(existing);
      arbitrate(name, found);
    });
  });
}

void RingDirectory::arbitrate(const QueueName& name, const Found& found) {
  std::vector<PartitionId> live = partitions();
  std::erase_if(live, [this](const PartitionId& partition) {
    return partition != own_ && !dispatcher_.is_available(partition);
  });
  const PartitionId arbiter = std::ranges::max(live, {}, [&](const PartitionId& partition) {
    return placement::hash_name(name, partition.pool);
  });
  dispatcher_.send(
      arbiter, reservation_of(name, own_), [this, name, live, found](const Outcome& outcome) {
        const auto winner = op::result<PartitionId>(outcome);
        if (!winner) return found(outcome.error());
        // Everybody learns of the name before it exists, in case its gateway fails right
        // afterwards.
        dispatcher_.send_to_all(live, reservation_of(name, *winner), [found, winner](const auto&) {
          found(std::optional(Home{*winner}));
        });
      });
}

Outcome RingDirectory::grant(const queue::ExtensionCall& call) {
  const PartitionId proposed = queue::unpack<PartitionId>(call.body).value_or(own_);
  Reservation& reservation =
      reservations_.try_emplace(call.queue, Reservation{proposed, {}}).first->second;
  reservation.expires = loop_.now() + reservation_time;
  record(call.queue, {reservation.home});
  return op::reply(reservation.home);
}

const std::map<QueueName, op::NameInfo>* RingDirectory::known_queues(
    const PartitionId& partition) const {
  const auto found = stores_.find(partition.pool);
  return found == stores_.end() ? nullptr : &found->second.queues;
}

std::set<QueueName> RingDirectory::twins() const {
  std::set<QueueName> twins;
  for (const auto& [name, own] : stores_.at(own_.pool).queues) {
    for (const auto& [pool, store] : stores_) {
      const auto other = store.queues.find(name);
      if (pool != own_.pool && other != store.queues.end() && are_twins(own, other->second))
        twins.insert(name);
    }
  }
  return twins;
}

}  // namespace canopy::routing
