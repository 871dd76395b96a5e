#include "gateway/durable_storage.hpp"

#include <random>

#include "base/process.hpp"
#include "gateway/cluster/daemon_process.hpp"
#include "gateway/durable/logs.hpp"
#include "gateway/durable/shelf.hpp"
#include "io/handoff.hpp"
#include "node/node_core.hpp"
#include "overlay/durable/parts.hpp"
#include "overlay/wire/state_codec.hpp"
#include "storage/dispatch/definition_copies.hpp"
#include "storage/dispatch/request.hpp"
#include "storage/partition/blocking_call.hpp"
#include "storage/partition/partition_clock.hpp"

namespace canopy::node {

// Lets the overlay's thread call a service that another thread may destroy.
class ServiceLink {
 public:
  ServiceLink(detail::NodeCore& node, gateway::Service& service)
      : node_(node), mailbox_(node.mailbox().shared_from_this()), service_(&service) {}

  // Drops the task if the node is gone.
  void post(std::function<void(durable::Parts&)> task) const {
    mailbox_->post_always([&node = node_, task = std::move(task)] {
      durable::Parts& peer = node.overlay().durable_peer();
      task(peer);
      peer.host.scribe.flush();
    });
  }

  // Completes on the overlay's thread, even if the service drops the call.
  void call(queue::Action action, durable::OnOutcome done) {
    const auto reply = reply_to(std::move(done));
    const std::lock_guard lock(mutex_);
    if (service_)
      service_->call(queue::Caller::local_root(durable::account), std::move(action), reply);
  }

  // Without its lease, a partition still has a copy in memory, which may be out of date.
  void call_with_lease(const std::function<bool()>& has_lease, queue::Action action,
                       durable::OnOutcome done) {
    if (has_lease()) return call(std::move(action), std::move(done));
    reply_to(std::move(done))->done(queue::unavailable_because("the lease has expired"));
  }

  // `copies` must outlive the service. `done` may be null.
  void copy_definition(routing::DefinitionCopies* copies, const std::string& group,
                       const std::string& definition, const durable::OnOutcome& done) {
    const auto reply = done ? reply_to(done) : nullptr;
    const std::lock_guard lock(mutex_);
    if (service_) copies->save(group, definition, reply);
  }

  bool is_healthy() {
    const std::lock_guard lock(mutex_);
    return service_ && service_->problem().empty();
  }

  bool is_full() {
    const std::lock_guard lock(mutex_);
    return service_ && service_->is_full();
  }

  void close() {
    const std::lock_guard lock(mutex_);
    service_ = nullptr;
  }

 private:
  std::shared_ptr<gateway::Call> reply_to(durable::OnOutcome done) const {
    auto then = [&node = node_, done = std::move(done)](queue::Outcome outcome) {
      done(std::move(outcome));
      node.overlay().durable_peer().host.scribe.flush();
    };
    return gateway::make_call(Handoff<queue::Outcome>(
        mailbox_, std::move(then), queue::unavailable_because("the storage is closing")));
  }

  detail::NodeCore& node_;
  const std::shared_ptr<Mailbox> mailbox_;
  std::mutex mutex_;
  gateway::Service* service_;
};

namespace {

// Lists a partition's logs for maintenance, page by page, for as long as the partition is open.
void sweep_logs(durable::Parts& peer, const std::weak_ptr<ServiceLink>& partition,
                const std::string& page) {
  const auto link = partition.lock();
  if (!link) return;
  link->call(queue::ListHiddenQueues{page}, [&peer, partition](queue::Outcome&& outcome) {
    if (outcome) {
      const auto& listed = get<queue::ListQueuesResult>(*outcome);
      for (const queue::QueueName& name : listed.queues) {
        const auto group = Id::from_hex(name.name);
        if (group && name.region == durable::region) peer.server.maintain(*group);
      }
      if (!listed.next_token.empty()) return sweep_logs(peer, partition, listed.next_token);
    }
    peer.host.env.after(std::chrono::seconds(outcome ? 30 : 1),
                        [&peer, partition] { sweep_logs(peer, partition, {}); });
  });
}

durable::Partition to_log_partition(const std::shared_ptr<ServiceLink>& link,
                                    routing::DefinitionCopies* copies,
                                    const std::shared_ptr<PartitionClock>& clock,
                                    const std::string& owner) {
  durable::Partition partition;
  partition.owner = owner;
  partition.call = std::bind_front(&ServiceLink::call, link);
  partition.has_room = std::bind_front(&ServiceLink::is_healthy, link);
  partition.is_full = std::bind_front(&ServiceLink::is_full, link);
  partition.now = [clock] {
    return static_cast<std::uint64_t>(clock->now().time_since_epoch().count());
  };
  partition.clock_steps = [clock] { return clock->record().steps; };
  static const auto& id_budget = immortal(std::make_shared<durable::IdBudget>());
  partition.id_budget = id_budget;
  std::random_device entropy;
  partition.opening = std::uniform_int_distribution<std::uint64_t>()(entropy);
  if (copies)
    partition.copy_definition = std::bind_front(&ServiceLink::copy_definition, link, copies);
  return partition;
}

class DurableExtension final : public Extension {
 public:
  DurableExtension(detail::NodeCore& node, gateway::Service& local,
                   routing::DefinitionCopies* copies, const QueueBackend::Site& site)
      : link_(std::make_shared<ServiceLink>(node, local)),
        logs_(std::make_shared<durable::Logs>(
            to_log_partition(link_, copies, local.clock(), node.self().name))),
        shelf_(std::make_shared<durable::LogShelf>(durable::make_shelf(
            site.pool, std::bind_front(&ServiceLink::call_with_lease, link_, site.has_lease)))) {
    link_->post([link = link_, shelf = shelf_](durable::Parts& peer) {
      peer.inventory.add_shelf(shelf);
      sweep_logs(peer, link, {});
    });
  }
  ~DurableExtension() override { link_->close(); }

  void call(queue::Caller /*caller*/, queue::ExtensionCall request,
            std::shared_ptr<gateway::Call> call) override {
    link_->post(
        [logs = logs_, request = std::move(request), call = std::move(call)](durable::Parts&) {
          logs->call(request, [call](queue::Outcome&& outcome) { call->done(std::move(outcome)); });
        });
  }

 private:
  const std::shared_ptr<ServiceLink> link_;
  const std::shared_ptr<durable::Logs> logs_;
  const std::shared_ptr<const durable::LogShelf> shelf_;
};

// Skips an embedded log that cannot be read now. Its maintenance restores the definition later.
std::map<std::string, std::string> stored_definitions(const QueueBackend& queues) {
  std::map<std::string, std::string> all;
  if (routing::DefinitionCopies* copies = queues.definition_copies()) all = copies->take_initial();
  if (!queues.embedded()) return all;
  std::string page;
  do {
    const auto listing =
        call_and_wait(*queues.embedded(), durable::account, queue::ListHiddenQueues{page});
    if (!listing) break;
    const auto& listed = get<queue::ListQueuesResult>(*listing);
    for (const queue::QueueName& name : listed.queues) {
      if (name.region != durable::region) continue;
      const auto read =
          call_and_wait(*queues.embedded(), durable::account,
                        queue::ReadRecords{.keys = {durable::definition_key}, .queue = name});
      if (!read) continue;
      for (const queue::Record& record : get<queue::Records>(*read).records)
        all[name.name] = record.value;
    }
    page = listed.next_token;
  } while (!page.empty());
  return all;
}

std::uint64_t store_identity(const detail::NodeCore& node, const QueueBackend& queues) {
  if (queues.awaits_database()) return 0;
  const routing::DefinitionCopies* copies = queues.definition_copies();
  const std::string uuid = copies ? copies->cluster_uuid() : node.identity().store.to_string();
  return Id::hash_of(uuid, Id::bits).high64() | 1;
}

}  // namespace

std::unique_ptr<Extension> DurableStorage::make_extension(detail::NodeCore& node,
                                                          const QueueBackend& queues,
                                                          gateway::Service& local,
                                                          const QueueBackend::Site& site) {
  return std::make_unique<DurableExtension>(
      node, local, &local == queues.embedded() ? nullptr : queues.definition_copies(), site);
}

DurableStorage::DurableStorage(detail::NodeCore& node, QueueBackend& queues)
    : node_(node), queues_(queues), link_(std::make_shared<ServiceLink>(node, queues)) {
  announce();
}

void DurableStorage::announce() {
  const auto storage = [link = link_](const Id& group, const durable::Call& call,
                                      const durable::OnAnswer& done) {
    link->call(queue::ExtensionCall{extension,
                                    {durable::region, durable::account, group.to_hex()},
                                    durable::to_buffer(call),
                                    call.kind() == durable::Call::CREATE},
               [done](queue::Outcome&& outcome) { done(durable::to_answer(outcome)); });
  };
  link_->post([storage, store = store_identity(node_, queues_),
               definitions = stored_definitions(queues_)](durable::Parts& peer) {
    for (const auto& [group, definition] : definitions)
      if (const auto state = wire::decode_state(definition)) peer.host.scribe.restore(*state);
    peer.server.set_storage(storage, store, !routing::is_daemon_process);
  });
  // A ring of such gateways would take a durable group for a new, open and best-effort one.
  hold_start(queues_.awaits_database() && node_.data_directory().empty());
}

void DurableStorage::hold_start(bool held) {
  link_->post([&node = node_, held](durable::Parts&) { node.overlay().hold_start(held); });
}

DurableStorage::~DurableStorage() {
  link_->close();
  link_->post([](durable::Parts& peer) { peer.server.set_storage(nullptr); });
  hold_start(false);
}

}  // namespace canopy::node
