#include "storage/dispatch/ring_directory.hpp"

#include <algorithm>
#include <filesystem>
#include <limits>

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
                              const std::string& store) {
  const PartitionId partition = placement::embedded_partition(gateway.peer.name);
  const GatewayAddress known = dispatcher_.owner(partition);
  if (gateway.peer.incarnation < known.peer.incarnation && dispatcher_.is_available(partition))
    return false;
  note_identity(partition.pool, store);
  dispatcher_.set_owner(partition, gateway);
  pools_.by_name[partition.pool].removed = stores_[partition.pool].removed = false;
  fetch(partition, gateway.id + version);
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
  Fetch& state = fetches_[partition.pool];
  if (state.version == version || std::exchange(state.running, true)) return;
  list_names(dispatcher_, partition,
             [this, &state, pool = partition.pool, version](const Listing& listing) {
               state.running = false;
               if (!listing) return;
               state.version = version;
               const std::set<QueueName> known_twins = twins();
               auto& queues = stores_[pool].queues;
               queues.clear();
               for (const op::NameInfo& info : listing->names) queues[info.name] = info;
               for (auto& entry : stores_)
                 std::erase_if(entry.second.lost,
                               [&](const auto& lost) { return queues.contains(lost.first); });
               unsaved_ = true;
               for (const QueueName& twin : twins())
                 if (!known_twins.contains(twin))
                   log::warn(
                       "the queue {} exists both here and on another gateway: each serves its own "
                       "until you empty and delete one",
                       twin.name);
             });
}

void RingDirectory::remove(const std::string& pool) {
  if (pool == own_.pool || !stores_.contains(pool)) return;
  stores_[pool] = {{}, true};
  fetches_[pool].version = 0;
  pools_.by_name[pool].removed = true;
  std::erase_if(reservations_, [&](const auto& entry) { return entry.second.home.pool == pool; });
  unsaved_ = true;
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

// The entry stands until that gateway's list is fetched again.
void RingDirectory::record(const QueueName& name, const Home& home) {
  const auto store = stores_.find(home.partition.pool);
  if (store == stores_.end() || store->second.removed) return;
  const op::NameInfo info{name, home.generation, unknown_creation};
  if (!store->second.queues.emplace(name, info).second) return;
  fetches_[store->first].version = 0;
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
