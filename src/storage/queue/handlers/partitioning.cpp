#include "storage/queue/handlers/partitioning.hpp"

#include "storage/queue/format/message_record.hpp"
#include "storage/queue/state/relocation.hpp"

namespace canopy::queue {

namespace {

constexpr std::size_t name_page_max = 2'000;
constexpr Millis migration_check_interval = 250;

bool has_keys(const store::Reader& reader, keys::Table table) {
  const auto cursor = reader.range(keys::of(table), keys::after(keys::of(table)));
  check(*cursor);
  return cursor->valid();
}

}  // namespace

// Returns nothing if the operation has to be logged.
struct Partitioning::Preparer {
  using Answer = std::optional<Outcome>;

  Partitioning& self;
  const QueueName& name;
  State& state = self.state_;

  auto open() const { return state.open(name, Caller::local_root(name.account), "SendMessage"); }
  static Answer unless(std::optional<Error> error) {
    return error ? Answer(*std::move(error)) : std::nullopt;
  }

  Answer operator()(const op::Describe& /*op*/) const {
    const auto queue = open();
    return queue ? op::reply(encode((*queue)->definition)) : Outcome(queue.error());
  }
  Answer operator()(const op::DescribeSources& /*op*/) const {
    std::vector<std::string> definitions;
    for (const Queue* source : state.local_sources_of(name))
      definitions.push_back(encode(source->definition));
    return op::reply(definitions);
  }
  Answer operator()(const op::Learn& learn) const {
    state.remote.learn(name, learn.definition, state.now);
    return Outcome(Done{});
  }
  Answer operator()(const op::LearnSources& learn) const {
    state.remote.learn_sources(name, learn.definitions, state.now);
    return Outcome(Done{});
  }
  Answer operator()(const op::ListNames& /*op*/) const {
    op::NamePage page;
    const auto cursor =
        state.reader.range(keys::of(keys::name, name) + '\0', keys::after(keys::of(keys::name)));
    for (; cursor->valid() && page.names.size() < name_page_max; cursor->next()) {
      const auto bytes =
          state.tx.get(keys::of(keys::definition, ByteReader(cursor->value()).u64()));
      const auto definition = decode_definition(bytes.value_or(""));
      if (!definition) damaged("definition of a queue");
      page.names.push_back({definition->name, definition->cluster.generation, definition->created});
    }
    check(*cursor);
    page.more = cursor->valid();
    page.has_arrivals = has_keys(state.reader, keys::arrival);
    page.has_exports = has_keys(state.reader, keys::exported);
    return op::reply(page);
  }
  Answer operator()(const op::ReadExports& /*op*/) const {
    return op::reply(self.exports_.read(name));
  }
  Answer operator()(const op::Import& imported) const {
    for (const op::ExportedMessage& message : imported.messages)
      if (!decode_message(message.record))
        return Outcome(invalid_parameter("Unknown message format."));
    const auto queue = open();
    return queue ? std::nullopt : Answer(queue.error());
  }
  Answer operator()(const op::Mirror& /*op*/) const {
    const auto queue = open();
    if (queue || queue.error().code == ErrorCode::queue_does_not_exist) return std::nullopt;
    return Outcome(queue.error());
  }
  Answer operator()(const op::BeginCopy& begin) const {
    const auto queue = open();
    return queue ? self.departures_.begin(**queue, begin.session) : Outcome(queue.error());
  }
  Answer operator()(const op::ReadCopy& read) const { return self.departures_.read(read.session); }
  Answer operator()(const op::Freeze& freeze) const {
    return unless(self.departures_.freeze(freeze.session));
  }
  Answer operator()(const op::Commit& commit) const {
    return unless(self.departures_.begin_commit(commit.session));
  }
  Answer operator()(const op::Resolve& resolve) const {
    self.departures_.abort(resolve.session);
    return std::nullopt;
  }
  Answer operator()(const op::Conclude& conclude) const {
    if (!self.arrivals_.hurry(name, conclude.session)) return op::reply(open().has_value());
    self.next_check_ = 0;
    return Outcome(being_migrated());
  }
  Answer operator()(const op::Copy& copy) const {
    // Earlier steps may have been lost in a failover.
    if (self.arrivals_.is_inherited(name)) return Outcome(migration_interrupted());
    // New messages would be skipped if they were older than the queue's head.
    if (copy.handover) state.advance(copy.handover->time);
    return std::nullopt;
  }
  template <class Logged>
  Answer operator()(const Logged& /*op*/) const {
    return std::nullopt;
  }
};

struct Partitioning::Applier {
  Partitioning& self;
  const QueueName& name;
  const Command& command;
  State& state = self.state_;

  Queue* find() const { return state.catalogue.find(name, state.now); }
  std::string redirect_key() const { return keys::of(keys::redirect, name); }

  Outcome operator()(op::Import& imported) const {
    Queue* queue = find();
    if (queue == nullptr) return queue_does_not_exist();
    self.moving_.apply(*queue, imported, command.time);
    return Done{};
  }
  Outcome operator()(op::AcknowledgeExports& done) const {
    self.exports_.acknowledge(name, done, command.time);
    return Done{};
  }
  Outcome operator()(op::Mirror& mirror) const {
    auto first = decode_definition(mirror.definition);
    if (!first) return invalid_parameter("Unknown definition format.");
    Queue* shard = find();
    if (shard != nullptr && shard->definition.created < first->created)
      self.erase(*std::exchange(shard, nullptr), command);  // left over from a deleted queue
    if (shard == nullptr) {
      if (auto error = creation_error(state.tx, name)) return *std::move(error);
      first->name = name;
      first->number = ++state.service.queues;
      first->cluster = {.revision = first->cluster.revision};
      self.administration_.install(*std::move(first), {}, command.time);
    } else if (shard->definition.created == first->created &&
               shard->definition.cluster.revision < first->cluster.revision) {
      shard->definition.cluster.revision = first->cluster.revision;
      shard->definition.tags = first->tags;
      self.administration_.change(*shard, first->attributes, command.time);
    }
    return Done{};
  }
  Outcome operator()(op::Commit& commit) const {
    self.departures_.end(commit.session);
    const Queue* queue = find();
    if (queue == nullptr) return queue_does_not_exist();
    self.erase(*queue, command);
    state.tx.put(redirect_key(), pack(RedirectRecord{commit.home, commit.session}));
    return Done{};
  }
  Outcome operator()(op::Resolve& resolve) const {
    const auto redirect = read_record<RedirectRecord>(state.tx, redirect_key());
    return op::reply(redirect && redirect->session == resolve.session);
  }
  Outcome operator()(op::BeginArrival& begin) const { return self.arrivals_.apply(name, begin); }
  Outcome operator()(op::Copy& copy) const { return self.arrivals_.apply(name, copy); }
  Outcome operator()(op::EndArrival& end) const { return self.arrivals_.apply(name, end, command); }
  Outcome operator()(op::Vacate& vacate) const {
    if (find() != nullptr) return Error{ErrorCode::queue_name_exists, "The queue exists."};
    if (auto error = relocation_error(state.tx, name)) return *std::move(error);
    const Home home{vacate.target, static_cast<std::uint64_t>(command.time)};
    state.tx.put(redirect_key(), pack(RedirectRecord{home, 0}));
    return op::reply(home);
  }
  Outcome operator()(op::Forget& forget) const {
    const auto redirect = read_record<RedirectRecord>(state.tx, redirect_key());
    if (redirect && redirect->home.generation == forget.generation) state.tx.erase(redirect_key());
    return Done{};
  }
  Outcome operator()(op::Seal& seal) const {
    if (seal.sealed)
      state.tx.put(keys::of(keys::sealed), "1");
    else
      state.tx.erase(keys::of(keys::sealed));
    return Done{};
  }
  template <class WithoutEffect>
  Outcome operator()(WithoutEffect& /*op*/) const {
    return Done{};
  }
};

void Partitioning::start() {
  if (!state_.config.clustered) return;
  exports_.start();
  arrivals_.start();
}

Prepared Partitioning::prepare(ExtensionCall call, const Caller& caller, Token token) {
  const auto operation =
      call.extension == op::extension && caller.local ? op::decode(call.body) : std::nullopt;
  if (!operation)
    return Outcome(
        Error{ErrorCode::unsupported_operation,
              "This gateway does not support that call of the service '" + call.extension + "'."});
  if (holds_alternative<op::Poll>(*operation)) {
    poll_ = token;
    next_check_ = 0;
    return Waiting{};
  }
  if (auto answer = visit(Preparer{*this, call.queue}, *operation)) return *std::move(answer);
  return state_.command(command::PartitionOp{std::move(call.queue), std::move(call.body)});
}

Outcome Partitioning::apply(const Command& command, const command::PartitionOp& logged) {
  auto operation = op::decode(logged.operation);
  if (!operation) damaged("partition operation");
  return visit(Applier{*this, logged.queue, command}, *operation);
}

void Partitioning::abandon(const command::PartitionOp& logged) {
  const op::Any operation = op::decode(logged.operation).value();
  if (const auto* commit = get_if<op::Commit>(&operation)) departures_.end(commit->session);
}

void Partitioning::erase(const Queue& queue, const Command& command) {
  bridging_.queue_goes(queue.number());
  administration_.apply(command, command::DeleteQueue{queue.number()});
}

void Partitioning::tick(Host& host) {
  next_check_ = state_.now + migration_check_interval;
  departures_.tick();
  if (!poll_) return;
  op::Work work{{}, {}, arrivals_.take_stalled()};
  if (work.arrivals.empty() && !exports_.has_news() && !state_.remote.has_wanted()) return;
  for (const QueueName& name : exports_.take_news()) work.export_targets.push_back(name);
  for (const QueueName& name : state_.remote.take_wanted()) work.wanted_facts.push_back(name);
  host.answer(*std::exchange(poll_, std::nullopt), op::reply(work));
}

std::optional<Millis> Partitioning::next_deadline() const {
  if (poll_ && (exports_.has_news() || state_.remote.has_wanted())) return 0;
  if (departures_.active() || arrivals_.active()) return next_check_;
  return std::nullopt;
}

}  // namespace canopy::queue
