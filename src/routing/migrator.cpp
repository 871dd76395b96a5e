#include "routing/migrator.hpp"

#include "net/log.hpp"
#include "runtime/entropy.hpp"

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

op::NamePage Migrator::list(const PartitionId& partition) {
  auto listing = loop_.await<Listing>(
      [this, partition](const auto& done) { list_names(dispatcher_, partition, done); });
  if (!listing) throw CommandFailed(listing.error());
  return std::move(*listing);
}

Outcome Migrator::perform(const PartitionId& partition, const QueueName& name,
                          const op::Any& what) {
  auto outcome =
      loop_.await<Outcome>([this, partition, request = operation(name, what)](const Reply& done) {
        dispatcher_.send(partition, request, done);
      });
  if (!outcome) throw CommandFailed(outcome.error());
  return outcome;
}

Duration Migrator::migrate(const QueueName& name, const PartitionId& source,
                           const PartitionId& target, const Progress& progress) {
  Move move{name, source, {target}, node::system_entropy() | 1};
  std::exception_ptr failure;
  try {
    copy_and_commit(move, progress);
  } catch (const CommandFailed&) {
    failure = std::current_exception();
  }
  const bool committed =
      !failure || op::result<bool>(perform(source, name, op::Resolve{move.session})).value();
  perform(target, name, op::EndArrival{move.session, committed});
  if (!committed) std::rethrow_exception(failure);
  const Duration paused = net::mono_now() - move.frozen;
  loop_.run([&] { moved_(name, move.target); });
  log::info("migrated {} from {} to {}", name.name, to_string(source), to_string(target));
  return paused;
}

void Migrator::copy_and_commit(Move& move, const Progress& progress) {
  const auto at_source = [&](const op::Any& what) { return perform(move.source, move.name, what); };
  const auto at_target = [&](const op::Any& what) {
    perform(move.target.partition, move.name, what);
  };
  const std::uint64_t messages =
      op::result<std::uint64_t>(at_source(op::BeginCopy{move.session})).value();
  at_target(op::BeginArrival{move.session, move.source});
  for (std::uint64_t copied = 0;;) {
    const op::Any step = op::result<op::Copy>(at_source(op::ReadCopy{move.session})).value();
    at_target(step);
    const auto& copy = std::get<op::Copy>(step);
    copied += copy.messages;
    progress(copied, std::max(copied, messages));
    if (copy.handover) {
      move.target.generation = copy.handover->generation;
      break;
    }
    if (copy.caught_up && move.frozen == never) {
      move.frozen = net::mono_now();
      at_source(op::Freeze{move.session});
    }
  }
  at_source(op::Commit{move.session, move.target});
}

}  // namespace canopy::routing
