#include "c_api/publish_failures.hpp"

#include <fmt/format.h>

#include "io/log.hpp"

namespace canopy::c_api {

void FailureCount::add(const FailureCount& more) {
  if (count == 0)
    *this = more;
  else
    count += more.count;
}

CallError FailureCount::error() const {
  return {code, fmt::format("{} {} failed; the first: {}", count,
                            count == 1 ? "publish has" : "publishes have", text)};
}

void FailureCount::report(std::uint64_t* place) const {
  if (place != nullptr) *place = count;
  if (count != 0) throw error();
}

Publisher PublishFailures::open(Publisher::Kind kind) {
  const std::lock_guard lock(mutex_);
  const Publisher publisher{kind, ++last_id_};
  accounts_of(publisher).try_emplace(publisher.id);
  return publisher;
}

void PublishFailures::release(const Publisher& publisher) {
  std::unique_lock lock(mutex_);
  const FailureCount left = accounts_of(publisher).extract(publisher.id).mapped();
  if (publisher.kind == Publisher::Kind::task) return plain_.at(0).add(left);
  lock.unlock();
  if (left.count != 0) log::warn("in an abandoned batch, {}", left.error().what());
}

void PublishFailures::add(const Publisher& publisher, const CallError& error) {
  std::unique_lock lock(mutex_);
  Accounts& accounts = accounts_of(publisher);
  auto account = accounts.find(publisher.id);
  if (account == accounts.end()) account = accounts.find(0);
  const bool is_kept = account != accounts.end();
  const bool is_first_of_node = is_kept && account->first == 0 && account->second.count == 0;
  if (is_kept) account->second.add({1, error.code, error.what()});
  lock.unlock();
  // A program that never flushes would otherwise learn of it only when it closes the node.
  if (is_first_of_node || !is_kept) log::warn("a publish has failed: {}", error.what());
}

FailureCount PublishFailures::take(const Publisher& publisher) {
  const std::lock_guard lock(mutex_);
  return std::exchange(accounts_of(publisher).at(publisher.id), {});
}

FailureCount PublishFailures::for_flush(const Publisher& publisher) {
  const std::lock_guard lock(mutex_);
  if (publisher.kind == Publisher::Kind::node) return plain_.at(0);
  // The handle may have been freed while its flush was under way.
  Accounts& accounts = accounts_of(publisher);
  const auto account = accounts.find(publisher.id);
  if (account == accounts.end()) throw CallError(CANOPY_INVALID, "the handle has been freed");
  FailureCount found = std::exchange(account->second, {});
  if (publisher.kind == Publisher::Kind::task) found.add(plain_.at(0));
  return found;
}

FailureCount PublishFailures::of_plain_publishes() {
  const std::lock_guard lock(mutex_);
  FailureCount all;
  for (const auto& [id, failures] : plain_) all.add(failures);
  return all;
}

FailureCount PublishFailures::take_all() {
  const std::lock_guard lock(mutex_);
  FailureCount all;
  for (Accounts* accounts : {&plain_, &batches_})
    for (auto& [id, failures] : *accounts) all.add(std::exchange(failures, {}));
  return all;
}

}  // namespace canopy::c_api
