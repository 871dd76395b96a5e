#include "overlay/node/publish_handlers.hpp"

namespace canopy::node {
namespace {

[[gnu::flatten]] PublishResult result_at(const PublishResult& first, std::size_t index) {
  PublishResult result = first;
  if (result.id.sequence != 0) result.id.sequence += index;
  if (result.epoch != 0) result.position += index;
  return result;
}

// Calls the plain handlers of one outcome in order.
struct HandlerRun {
  boost::asio::any_io_executor executor;
  std::vector<detail::Completion<PublishResult>> handlers;
  BatchOutcome outcome;
  std::function<void()> then;
  std::size_t next = 0;

  void operator()() {
    try {
      while (next < handlers.size()) {
        const std::size_t index = next++;
        if (!handlers[index]) continue;
        handlers[index](outcome.error, handlers.size() == 1 ? std::move(outcome.first)
                                                            : result_at(outcome.first, index));
      }
    } catch (...) {
      // The application may catch the exception and run its context again.
      const auto target = executor;
      boost::asio::post(target, std::move(*this));
      throw;
    }
    if (then) then();
  }
};

}  // namespace

PublishHandlers::PublishHandlers(const boost::asio::any_io_executor& executor)
    : executor_(boost::asio::require(
          boost::asio::prefer(executor, boost::asio::execution::outstanding_work.tracked),
          boost::asio::execution::blocking.never)) {}

PublishHandlers::~PublishHandlers() {
  if (incomplete_ != 0)
    complete({0, static_cast<std::uint32_t>(handlers_.size()), errc::shutting_down}, nullptr);
}

void PublishHandlers::add(Handler&& handler) {
  if (handlers_.empty()) handlers_.reserve(4);
  handlers_.push_back(std::move(handler.plain));
  if (handler.operation) {
    operations_.resize(handlers_.size());
    operations_.back() = std::move(handler.operation);
  }
  ++incomplete_;
}

bool PublishHandlers::commit(std::uint32_t index) {
  return index >= operations_.size() || !operations_[index] || operations_[index]->commit();
}

void PublishHandlers::complete(BatchOutcome&& outcome, std::function<void()> then) {
  std::vector<detail::Completion<PublishResult>> plain;
  const std::size_t end = outcome.offset + outcome.count;
  for (std::size_t i = outcome.offset; i < std::min(end, operations_.size()); ++i)
    if (operations_[i])
      operations_[i]->complete(outcome.error, result_at(outcome.first, i - outcome.offset));
  if (outcome.count == handlers_.size()) {
    plain.swap(handlers_);
  } else if (end <= handlers_.size()) {
    const auto first = std::make_move_iterator(handlers_.begin() + outcome.offset);
    plain.assign(first, first + outcome.count);
  }
  incomplete_ -= std::min<std::size_t>(incomplete_, outcome.count);
  CompletionScope::post(
      executor_, HandlerRun{executor_, std::move(plain), std::move(outcome), std::move(then)},
      true);
}

}  // namespace canopy::node
