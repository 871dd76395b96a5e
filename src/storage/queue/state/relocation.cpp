#include "storage/queue/state/relocation.hpp"

namespace canopy::queue {

Error being_migrated() { return not_executed_because("the queue is being migrated"); }

std::optional<Error> relocation_error(const Transaction& tx, const QueueName& name) {
  const auto arrival = read_record<ArrivalRecord>(tx, keys::of(keys::arrival, name));
  if (arrival && !arrival->handover.empty()) return being_migrated();
  const auto redirect = read_record<RedirectRecord>(tx, keys::of(keys::redirect, name));
  if (!redirect) return std::nullopt;
  Error error =
      unavailable_because("the queue has moved to the pool " + redirect->home.partition.pool);
  error.redirect = pack(redirect->home);
  return error;
}

std::optional<Error> creation_error(const Transaction& tx, const QueueName& name) {
  if (auto error = relocation_error(tx, name)) return error;
  if (tx.get(keys::of(keys::arrival, name))) return being_migrated();
  if (tx.get(keys::of(keys::sealed))) return not_executed_because("the pool is being removed");
  return std::nullopt;
}

}  // namespace canopy::queue
