#include "storage/dispatch/migrator.hpp"

#include "io/log.hpp"
#include "storage/dispatch/copy_stream.hpp"

namespace canopy::routing {

Migrator::Located Migrator::locate(const QueueName& name) {
  const auto [outcome, home] =
      loop_.await<std::pair<Outcome, std::optional<Home>>>([this, name](const auto& done) {
        locator_.send(name, operation(name, op::Describe{}),
                      [this, name, done](const Outcome& described) {
                        done({described, locator_.cached(name)});
                      });
      });
  if (!outcome) throw CommandFailed(outcome.error());
  const auto definition = queue::decode_definition(op::result<std::string>(outcome).value_or(""));
  if (!definition || !home)
    throw CommandFailed(queue::unavailable_because("the queue is not in the catalogue"));
  return {home->partition, *definition};
}

std::optional<PartitionId> Migrator::follow(const QueueName& name, PartitionId first) {
  for (unsigned hops = 0; hops < hops_max; ++hops) {
    const Outcome outcome = attempt(first, operation(name, op::Describe{}));
    if (outcome) return first;
    if (failed_with(outcome, ErrorCode::queue_does_not_exist)) return std::nullopt;
    const auto redirect = redirect_of(outcome);
    if (!redirect) throw CommandFailed(outcome.error());
    first = redirect->partition;
  }
  throw CommandFailed(queue::unavailable_because("the queue keeps moving"));
}

op::NamePage Migrator::list(const PartitionId& partition) {
  auto listing = loop_.await<Listing>(
      [this, partition](const auto& done) { list_names(dispatcher_, partition, done); });
  if (!listing) throw CommandFailed(listing.error());
  return std::move(*listing);
}

Outcome Migrator::attempt(const PartitionId& partition, const RequestPtr& request) {
  return loop_.await<Outcome>([this, partition, request](const Reply& done) {
    dispatcher_.send(partition, request, done);
  });
}

Outcome Migrator::perform(const PartitionId& partition, const RequestPtr& request) {
  Outcome outcome = attempt(partition, request);
  if (!outcome) throw CommandFailed(outcome.error());
  return outcome;
}

Outcome Migrator::perform(const PartitionId& partition, const QueueName& name,
                          const op::Any& what) {
  return perform(partition, operation(name, what));
}

void Migrator::remove(const PartitionId& partition, const QueueName& name) {
  perform(partition, std::make_shared<Request>(Request{queue::Caller::local_root(name.account),
                                                       queue::DeleteQueue{name}}));
}

Duration Migrator::migrate(const QueueName& name, const PartitionId& source,
                           const PartitionId& target, const Progress& progress) {
  Move move{name, source, {target}, sessions_.next() | 1};
  try {
    copy_and_commit(move, progress);
  } catch (const CommandFailed&) {
    if (!op::result<bool>(perform(source, name, op::Resolve{move.session})).value()) {
      perform(target, name, op::EndArrival{move.session, false});
      throw;
    }
  }
  conclude(move);
  const Duration paused = loop_.now() - move.frozen;
  loop_.run([&] { moved_(name, move.target); });
  log::info("migrated {} from {} to {}", name.name, to_string(source), to_string(target));
  return paused;
}

void Migrator::copy_and_commit(Move& move, const Progress& progress) {
  const auto at_source = [&](const op::Any& what) { return perform(move.source, move.name, what); };
  const std::uint64_t messages =
      op::result<std::uint64_t>(at_source(op::BeginCopy{move.session})).value();
  perform(move.target.partition, move.name, op::BeginArrival{move.session, move.source});
  std::uint64_t copied = 0;
  const auto count = [&](std::uint64_t more) {
    copied += more;
    progress(copied, std::max(copied, messages));
  };
  const auto apply = [&](const Outcome& step) {
    op::Copy copy = op::result<op::Copy>(step).value();
    perform(move.target.partition, relay(move.name, op::Copy{}, step));
    count(copy.messages);
    return copy;
  };
  while (true) {
    const op::Copy copy = apply(at_source(op::ReadCopy{move.session}));
    if (copy.handover) {
      move.target.generation = copy.handover->generation;
      break;
    }
    if (move.frozen != never) continue;
    if (copy.caught_up) {
      move.frozen = loop_.now();
      at_source(op::Freeze{move.session});
    } else {
      CopyStream stream(loop_, dispatcher_,
                        {move.name, move.source, move.target.partition, move.session}, count);
      for (const Outcome& step : stream.run()) apply(step);
    }
  }
  at_source(op::Commit{move.session, move.target});
}

// The source's commit may have been lost in a failover since it was acknowledged, and the queue
// would then get two homes. The target therefore asks the source itself.
void Migrator::conclude(const Move& move) {
  const Outcome outcome = perform(move.target.partition, move.name, op::Conclude{move.session});
  if (!op::result<bool>(outcome).value())
    throw CommandFailed(queue::unavailable_because("the queue did not stay at its target"));
}

}  // namespace canopy::routing
