// The completion handlers of the messages in one batch.
//
// Handlers that run on the node's executor and cannot be cancelled are called by one posted
// function per outcome. The others each have an Operation. Either way the guarantees of
// operation.hpp hold. One thread fills it; afterwards only the overlay's thread uses it.
#pragma once

#include <memory>
#include <vector>

#include <boost/container/small_vector.hpp>

#include <canopy/publish.hpp>

#include "io/operation.hpp"
#include "overlay/peer/common/batch_outcome.hpp"

namespace canopy::node {

// For the terms of an anycast, see Messaging::anycast.
// `by_name` is for named batches.
enum class Recipients : std::uint8_t { all, one, one_when_free, by_name };

class PublishIntake;

class PublishHandlers final : public BatchObserver,
                              public std::enable_shared_from_this<PublishHandlers> {
 public:
  // Exactly one of the two is set until it has completed.
  struct Handler {
    detail::Completion<PublishResult> plain;
    std::shared_ptr<Operation<PublishResult>> operation;
  };

  explicit PublishHandlers(const boost::asio::any_io_executor& executor);
  ~PublishHandlers() override;
  PublishHandlers(const PublishHandlers&) = delete;
  PublishHandlers& operator=(const PublishHandlers&) = delete;

  void add(Handler&& handler);
  std::uint32_t commit(std::uint32_t offset, std::uint32_t count) override;
  bool is_cancelled() const override;
  void report(BatchOutcome&& outcome) override;

  // If set, PublishIntake::completed() follows the plain handlers of each outcome.
  std::weak_ptr<PublishIntake> intake;
  std::uint64_t wide_round = 0;

 private:
  struct Run;

  boost::asio::any_io_executor executor_;  // counts as work
  // Once a handler has been reported, only the executor touches it.
  boost::container::small_vector<detail::Completion<PublishResult>, 1> handlers_;
  std::vector<std::shared_ptr<Operation<PublishResult>>> operations_;  // up to the last that is set
  std::size_t incomplete_ = 0;
};

}  // namespace canopy::node
