#include "node/publish_handlers.hpp"

#include <algorithm>

#include "node/publish_intake.hpp"

namespace canopy::node {
namespace {

[[gnu::flatten]] PublishResult result_at(const PublishResult& first, std::size_t index) {
  PublishResult result = first;
  if (result.id.sequence != 0) result.id.sequence += index;
  if (result.epoch != 0) result.position += index;
  return result;
}

}  // namespace

// Calls the plain handlers of one outcome in order.
struct PublishHandlers::Run {
  std::shared_ptr<PublishHandlers> batch;
  BatchOutcome outcome;
  std::size_t next = 0;

  void prefetch() const noexcept {
    prefetch_objects(*batch);
    prefetch_target(batch->handlers_[outcome.offset]);
  }

  void operator()() {
    outcome.fill_root();
    try {
      while (next < outcome.count) {
        const std::size_t index = next++;
        if (auto& handler = batch->handlers_[outcome.offset + index])
          handler(outcome.error,
                  outcome.count == 1 ? std::move(outcome.first) : result_at(outcome.first, index));
      }
    } catch (...) {
      // The application may catch the exception and run its context again.
      const auto target = batch->executor_;
      boost::asio::post(target, std::move(*this));
      throw;
    }
    if (const auto owner = batch->intake.lock())
      owner->completed(outcome.count, outcome.offset == 0 ? batch->wide_round : 0);
  }
};

PublishHandlers::PublishHandlers(const boost::asio::any_io_executor& executor)
    : executor_(boost::asio::require(
          boost::asio::prefer(executor, boost::asio::execution::outstanding_work.tracked),
          boost::asio::execution::blocking.never)) {}

PublishHandlers::~PublishHandlers() {
  if (incomplete_ == 0) return;
  const auto rest = std::make_shared<PublishHandlers>(executor_);
  rest->handlers_.swap(handlers_);
  rest->operations_.swap(operations_);
  rest->report({0, static_cast<std::uint32_t>(rest->handlers_.size()), errc::shutting_down});
}

void PublishHandlers::add(Handler&& handler) {
  if (handlers_.size() == handlers_.capacity()) handlers_.reserve(4 * handlers_.size());
  handlers_.push_back(std::move(handler.plain));
  if (handler.operation) {
    operations_.resize(handlers_.size());
    operations_.back() = std::move(handler.operation);
  }
  ++incomplete_;
}

std::uint32_t PublishHandlers::commit(std::uint32_t offset, std::uint32_t count) {
  for (std::uint32_t i = 0; i < count && offset + i < operations_.size(); ++i) {
    const auto& operation = operations_[offset + i];
    // A message that is being resent has been committed before.
    if (operation && !operation->commit() && operation->claimed()) return i;
  }
  return count;
}

bool PublishHandlers::is_cancelled() const {
  return operations_.size() == handlers_.size() &&
         std::ranges::all_of(operations_, [](const auto& each) { return each && each->claimed(); });
}

void PublishHandlers::report(BatchOutcome&& outcome) {
  const std::size_t end = outcome.offset + outcome.count;
  if (outcome.count == 0 || end > handlers_.size()) return;
  if (const auto owner = outcome.error ? intake.lock() : nullptr)
    outcome.error = owner->dialability->explain(outcome.error);
  if (!operations_.empty()) outcome.fill_root();
  for (std::size_t i = outcome.offset; i < std::min(end, operations_.size()); ++i)
    if (operations_[i])
      operations_[i]->complete(outcome.error, result_at(outcome.first, i - outcome.offset));
  incomplete_ -= std::min<std::size_t>(incomplete_, outcome.count);
  CompletionScope::post(executor_, Run{shared_from_this(), std::move(outcome)}, true);
}

}  // namespace canopy::node
