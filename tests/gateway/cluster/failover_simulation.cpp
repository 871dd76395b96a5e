#include "gateway/cluster/failover_simulation.hpp"

#include <array>

#include "gateway/cluster/failover_ledger.hpp"
#include "gateway/cluster/model_gateway.hpp"
#include "storage/queue/api/arn.hpp"
#include "storage/queue/api/shard_name.hpp"

namespace canopy::routing {

using namespace std::chrono_literals;

namespace {

constexpr std::uint32_t simulated_partitions = 4;
const queue::Caller simulated_client{"000000000000", "000000000000"};

QueueName simulated_queue(const std::string& name) {
  return {"us-east-1", simulated_client.account, name};
}

// Messages of "poison" are never deleted there, and so move to "dead".
std::vector<queue::CreateQueue> simulated_queues() {
  const std::string redrive = fmt::format(R"({{"maxReceiveCount":1,"deadLetterTargetArn":"{}"}})",
                                          queue::arn_of(simulated_queue("dead")));
  return {{simulated_queue("dead"), {}, {}},
          {simulated_queue("poison"), {{"RedrivePolicy", redrive}}, {}},
          {simulated_queue("plain"), {}, {}},
          {simulated_queue("ordered.fifo"), {{"FifoQueue", "true"}}, {}},
          {simulated_queue("sharded"), {{"NumberOfShards", "2"}}, {}}};
}

bool passes_messages_on(const Buffer& record) {
  const queue::Command command = queue::decode_command(record).value();
  const auto* logged = get_if<queue::command::PartitionOp>(&command.body);
  if (logged == nullptr) return false;
  const op::Any operation = op::decode(logged->operation).value();
  if (const auto* copy = get_if<op::Copy>(&operation)) return copy->handover.has_value();
  return holds_alternative<op::Import>(operation) || holds_alternative<op::Commit>(operation);
}

class FailoverSimulation {
 public:
  FailoverSimulation(std::uint64_t seed, Safeguards safeguards)
      : world_(seed, simulated_partitions), safeguards_(safeguards) {}

  FailoverResult run();

 private:
  template <class Items>
  auto& any_of(Items& items) {
    return items[world_.random.below(items.size())];
  }
  // Repeats a task at random intervals while the flag is set.
  void repeat(const bool& flag, Duration interval_max, const Loop::Task& task);

  void start_gateway(std::size_t place);
  void carry(GatewayId from, GatewayId to, const Buffer& frame);
  void announce(const QueueName& name, const Home& home);

  void call(queue::Action action, Reply reply);
  bool create_queues();
  void send();
  void receive(const QueueName& name);
  void migrate();

  void disturb_gateway();
  void plan_failover();
  void fail_over(std::optional<std::size_t> kept);
  void accept_losses();

  void check_reports();
  void check_homes();

  ModelWorld world_;
  const Safeguards safeguards_;
  const std::vector<queue::CreateQueue> queues_ = simulated_queues();
  FailoverLedger ledger_{world_.database};
  std::map<GatewayId, std::unique_ptr<ModelGateway>> gateways_;  // with the killed ones
  std::array<ModelGateway*, 3> running_{};
  std::map<std::pair<GatewayId, GatewayId>, MonoTime> last_arrival_;
  std::size_t set_up_at_ = 0;  // the commit by which the queues existed
  bool queues_exist_ = false;
  bool failing_over_ = false;
  bool failed_over_ = false;
  bool disturbing_ = true;
  const bool always_ = true;
  FailoverResult result_;
};

FailoverResult FailoverSimulation::run() {
  VirtualTime& time = world_.time;
  for (std::size_t place = 0; place < running_.size(); ++place) start_gateway(place);
  queues_exist_ = create_queues();
  set_up_at_ = world_.database.commits();

  world_.loss_rate = world_.random.chance(0.5) ? 0.01 : 0;
  plan_failover();
  repeat(disturbing_, 100ms, [this] { send(); });
  repeat(always_, 200ms, [this] { receive(any_of(queues_).queue); });
  repeat(always_, 400ms, [this] { receive(simulated_queue("poison")); });
  repeat(disturbing_, 1s, [this] { call(any_of(queues_), [](const Outcome&) {}); });
  repeat(disturbing_, 6s, [this] { disturb_gateway(); });
  repeat(always_, 2s, [this] { accept_losses(); });
  while (!failed_over_) migrate();
  for (const MonoTime end = time.now() + 3s; time.now() < end;) migrate();

  disturbing_ = false;
  world_.loss_rate = 0;
  time.run_for(4s);
  check_reports();
  // Whatever the running gateways have in memory, the database alone must suffice.
  for (std::size_t place = 0; place < running_.size(); ++place) start_gateway(place);
  if (!create_queues()) result_.violations.emplace_back("damaged: the queues cannot be created");
  time.run_until([this] { return ledger_.undelivered().empty(); }, 1min);
  for (const std::string& body : ledger_.undelivered())
    result_.violations.push_back("undelivered: " + body);
  check_homes();
  for (const auto& [id, gateway] : gateways_)
    for (const std::string& damage : gateway->pool.damage)
      result_.violations.push_back("damaged: " + damage);
  result_.commits = world_.database.commits();
  result_.acknowledged = ledger_.acknowledgements();
  return result_;
}

void FailoverSimulation::repeat(const bool& flag, Duration interval_max, const Loop::Task& task) {
  world_.time.after(world_.up_to(interval_max), [this, &flag, interval_max, task] {
    if (!flag) return;
    task();
    repeat(flag, interval_max, task);
  });
}

// --- Gateways and their network ---

void FailoverSimulation::start_gateway(std::size_t place) {
  if (running_[place] != nullptr) running_[place]->loop.kill();
  const GatewayId id = gateways_.size() + 1;
  ModelGateway::Events events{[this, id](const PeerDescriptor& to, const Buffer& frame) {
                                carry(id, to.incarnation, frame);
                              },
                              std::bind_front(&FailoverSimulation::announce, this),
                              [this, id](std::uint32_t partition, const queue::SendEntry& entry) {
                                ledger_.stored(std::string(entry.body.view()), {id, partition});
                              }};
  running_[place] =
      (gateways_[id] = std::make_unique<ModelGateway>(world_, id, safeguards_, events)).get();
}

// A link keeps the order of its frames, so one that is held up delays the following ones.
void FailoverSimulation::carry(GatewayId from, GatewayId to, const Buffer& frame) {
  ModelGateway& receiver = *gateways_.at(to);
  if (gateways_.at(from)->is_isolated || receiver.is_isolated ||
      world_.random.chance(world_.loss_rate / 2))
    return;
  const MonoTime now = world_.time.now();
  MonoTime& arrival = last_arrival_[{from, to}];
  arrival =
      std::max(arrival, now + world_.up_to(world_.random.chance(world_.loss_rate) ? 2s : 2ms));
  receiver.loop.after(arrival - now, [&receiver, frame] {
    receiver.forwarder.channel().receive(frame, receiver.loop.now());
  });
}

void FailoverSimulation::announce(const QueueName& name, const Home& home) {
  for (ModelGateway* gateway : running_)
    if (world_.random.chance(0.8))
      gateway->loop.after(world_.up_to(100ms), [=] { gateway->locator.moved(name, home); });
}

// --- Clients ---

void FailoverSimulation::call(queue::Action action, Reply reply) {
  const bool has_handle = holds_alternative<queue::DeleteMessage>(action);
  const auto check = [this, has_handle](const queue::Error& error) {
    // A receipt handle may expire, or come from the commits that were lost.
    const bool is_stale = has_handle && (error.code == ErrorCode::invalid_parameter_value ||
                                         error.code == ErrorCode::receipt_handle_is_invalid);
    if (queues_exist_ && !is_stale && error.code != ErrorCode::service_unavailable)
      result_.violations.push_back("wrong error: " + error.message);
  };
  any_of(running_)->router.call(
      simulated_client, std::move(action),
      make_call([check, reply = std::move(reply)](const Outcome& outcome) {
        if (!outcome) check(outcome.error());
        reply(outcome);
      }));
}

bool FailoverSimulation::create_queues() {
  return std::ranges::all_of(queues_, [this](const queue::CreateQueue& creation) {
    const auto created = std::make_shared<bool>(false);
    const auto waiting = std::make_shared<bool>(false);
    return world_.time.run_until(
        [&] {
          if (!*created && !std::exchange(*waiting, true))
            call(creation, [created, waiting](const Outcome& outcome) {
              *created = outcome.has_value();
              *waiting = false;
            });
          return *created;
        },
        30s);
  });
}

void FailoverSimulation::send() {
  const std::string body = ledger_.next_body();
  queue::SendMessage action{any_of(queues_).queue, {}};
  action.entry.body = Buffer::copy_of(body);
  if (action.queue.name.ends_with(".fifo")) {
    action.entry.group_id = std::to_string(world_.random.below(3));
    action.entry.deduplication_id = body.substr(2, body.size() - 4);
  }
  call(action, [this, body, name = action.queue.name](const Outcome& outcome) {
    // If the failover has undone the creation of a sharded queue, a shard may still take messages
    // for a moment, as it does when the queue is deleted.
    if (outcome && (queues_exist_ || name != "sharded")) ledger_.acknowledged(body);
  });
}

void FailoverSimulation::receive(const QueueName& name) {
  const bool deletes = name.name != "poison";
  const queue::ReceiveMessage action{name, 10, deletes ? 2 : 0, world_.random.below(2), {}, {}, {}};
  call(action, [=, this](const Outcome& outcome) {
    if (!outcome || !deletes) return;
    for (const queue::Message& message : get<queue::ReceiveMessageResult>(*outcome).messages)
      call(queue::DeleteMessage{name, message.receipt_handle},
           [deleted = ledger_.received(std::string(message.body.view()))](const Outcome& done) {
             if (done) deleted();
           });
  });
}

void FailoverSimulation::migrate() {
  world_.time.run_for(world_.up_to(300ms));
  Migrator& migrator = any_of(running_)->migrator;
  QueueName name = any_of(queues_).queue;
  if (name.name == "sharded") name = queue::shard_name(name, world_.random.below(2));
  const PartitionId target{placement::first_pool,
                           static_cast<std::uint32_t>(world_.random.below(simulated_partitions))};
  try {
    const PartitionId source = migrator.locate(name).partition;
    if (source == target) return;
    migrator.migrate(name, source, target, [](auto, auto) {});
    ++result_.migrations;
  } catch (const CommandFailed&) {
    // The partitions settle a migration that has failed or lost its driver.
  } catch (const Interrupted&) {
  }
}

// --- Faults ---

void FailoverSimulation::disturb_gateway() {
  const std::size_t place = world_.random.below(running_.size());
  const auto set = [gateway = running_[place], kind = world_.random.below(3)](bool disturbed) {
    if (kind == 0) gateway->loop.set_suspended(disturbed);
    if (kind == 1) gateway->pool.connection.is_cut = disturbed;
    if (kind == 2) gateway->is_isolated = disturbed;
  };
  if (world_.random.chance(0.25)) return start_gateway(place);
  set(true);
  world_.time.after(world_.up_to(3s), [set] { set(false); });
}

// Half of the standbys end just before a commit that another partition relies on.
void FailoverSimulation::plan_failover() {
  world_.database.committed = [this, aimed = world_.random.chance(0.5),
                               earliest = set_up_at_ + 1 + world_.random.below(600)] {
    const std::size_t commit = world_.database.commits();
    if (failing_over_ || commit < earliest) return;
    if (!aimed) return fail_over(std::nullopt);
    if (std::ranges::any_of(world_.database.records_of(commit), passes_messages_on))
      fail_over(commit - 1);
  };
}

// Most standbys lag by a few commits, which cuts through flushes and migrations.
void FailoverSimulation::fail_over(std::optional<std::size_t> kept) {
  failing_over_ = true;
  const auto promote = [this, kept] {
    const std::size_t commits = world_.database.commits();
    const std::size_t lag_max = std::min(world_.random.chance(0.6) ? 12 : commits, commits);
    const std::size_t last = kept.value_or(commits - world_.random.below(lag_max + 1));
    ledger_.going_back_to(last);
    world_.database.promote(last);
    queues_exist_ &= last >= set_up_at_;
    failed_over_ = true;
  };
  // Commits of the last moment may still be confirmed.
  world_.time.after(world_.up_to(5ms), [this, promote] {
    world_.database.stop();
    world_.time.after(world_.up_to(world_.random.chance(0.5) ? 200ms : 3s), promote);
  });
}

// The operator runs UPDATE canopy.part SET halted = NULL.
void FailoverSimulation::accept_losses() {
  if (world_.database.server() == 0 ||
      std::ranges::none_of(world_.database.tables().rows, &ModelRow::halted))
    return;
  world_.database.commit([](ModelTables& tables) {
    for (ModelRow& row : tables.rows) row.halted = false;
  });
}

// --- Checks ---

// If the gateway that acknowledged a missing message has died, nobody may know of the message.
void FailoverSimulation::check_reports() {
  std::set<std::uint32_t> reported;
  for (const auto& [id, gateway] : gateways_)
    reported.insert(gateway->pool.reported_losses.begin(), gateway->pool.reported_losses.end());
  for (const std::uint32_t partition : reported)
    if (!ledger_.has_lost_records_or_claims(partition))
      result_.violations.push_back(fmt::format("false alarm: partition {}", partition));
  for (const auto& [body, origin] : ledger_.missing()) {
    ++result_.missing;
    if (!reported.contains(origin.partition) && !gateways_.at(origin.owner)->loop.is_killed())
      result_.violations.push_back("unreported: " + body);
  }
}

void FailoverSimulation::check_homes() {
  std::map<QueueName, unsigned> homes;
  try {
    for (std::uint32_t index = 0; index < simulated_partitions; ++index)
      for (const op::NameInfo& info :
           running_[0]->migrator.list({placement::first_pool, index}).names)
        ++homes[info.name];
  } catch (const CommandFailed& failure) {
    result_.violations.push_back(fmt::format("damaged: {}", failure.what()));
  }
  for (const auto& [name, count] : homes)
    if (count > 1) result_.violations.push_back(fmt::format("homes: {} has {}", name.name, count));
}

}  // namespace

FailoverResult simulate_failover(std::uint64_t seed, Safeguards safeguards) {
  return FailoverSimulation(seed, safeguards).run();
}

}  // namespace canopy::routing
