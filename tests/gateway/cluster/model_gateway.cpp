#include "gateway/cluster/model_gateway.hpp"

#include "storage/postgres/connection.hpp"

namespace canopy::routing {

using namespace std::chrono_literals;

namespace {

class ModelCatalogueStore final : public CatalogueStore {
 public:
  ModelCatalogueStore(ModelWorld& world, Loop& loop, const ModelConnection& link)
      : world_(world), loop_(loop), link_(link) {}

  void post(Loop::Task task) override {
    free_at_ = std::max(free_at_, loop_.now()) + world_.up_to(3ms);
    loop_.after(free_at_ - loop_.now(), std::move(task));
  }
  void stop() override {}

  placement::Pools pools() override {
    // A gateway reads the pools once before it starts.
    if (std::exchange(started_, true)) check_connection();
    placement::Pools pools;
    placement::PoolInfo& pool = pools.by_name[placement::first_pool];
    pool.partitions = static_cast<std::uint32_t>(world_.database.tables().rows.size());
    pool.weight = 1;
    return pools;
  }
  std::optional<Home> find(const QueueName& name) override {
    check_connection();
    const auto& entries = world_.database.tables().entries;
    return entries.contains(name) ? std::optional(entries.at(name)) : std::nullopt;
  }
  Home propose(const QueueName& name, const Home& home) override {
    check_connection();
    world_.database.commit([&](ModelTables& tables) {
      Home& entry = tables.entries.try_emplace(name, home).first->second;
      if (home.generation > entry.generation) entry = home;
    });
    return find(name).value();
  }
  void erase(const QueueName& name, const std::string& /*pool*/) override {
    check_connection();
    world_.database.commit([&](ModelTables& tables) { tables.entries.erase(name); });
  }

 private:
  void check_connection() {
    const std::uint64_t server = world_.database.server();
    if (std::exchange(server_, server) != server || server == 0 || link_.is_cut ||
        world_.random.chance(world_.loss_rate / 4))
      throw postgres::Error("the connection failed");
  }

  ModelWorld& world_;
  Loop& loop_;
  const ModelConnection& link_;
  std::uint64_t server_ = world_.database.server();
  bool started_ = false;
  MonoTime free_at_;
};

}  // namespace

ModelGateway::ModelGateway(ModelWorld& world, GatewayId id, Safeguards safeguards, Events events)
    : events_(std::move(events)),
      loop(world.time),
      forwarder(loop, local, id, "secret", events_.send),
      pool(world, loop, {id, {.incarnation = id}}, safeguards,
           {[this](const postgres::PoolView& view) { watcher.update(view); },
            [this] { return forwarder.channel().reachable(loop.now()); },
            std::bind_front(&ModelGateway::attach, this),
            std::bind_front(&ModelGateway::detach, this)}),
      catalogue(loop, dispatcher,
                std::make_unique<ModelCatalogueStore>(world, loop, pool.connection),
                placement::embedded_partition("none"), [] {}),
      migrator(loop, dispatcher, locator, id,
               [this](const QueueName& name, const Home& home) {
                 catalogue.record(name, home);
                 events_.moved(name, home);
               }),
      router(loop, dispatcher, catalogue, locator, {{}, std::size_t{64} << 20, false, true, id}) {
  router.open();
}

void ModelGateway::attach(std::uint32_t index, const std::shared_ptr<ModelPartition>& partition) {
  const PartitionId id{placement::first_pool, index};
  partition->acknowledged = std::bind_front(events_.acknowledged, index);
  local.attach(id, *partition, [this, weak = std::weak_ptr(partition)] {
    return !weak.expired() && loop.now() < weak.lock()->lease_end;
  });
  (export_senders_[index] =
       std::make_shared<ExportSender>(loop, dispatcher, locator, id, *partition))
      ->poll();
}

void ModelGateway::detach(std::uint32_t index) {
  export_senders_.erase(index);
  local.detach({placement::first_pool, index});
}

}  // namespace canopy::routing
