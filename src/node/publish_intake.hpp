// Collects the application's publishes and anycasts into batches for the overlay's thread.
//
// A message is encoded once, on the caller's thread, into the open batch of its group. A lone
// message wakes the overlay at once. While many publishes await completion, new ones wait until
// the next completions have run, or for one millisecond at most: waking the overlay for each would
// cost more than sending it. After publishes to very many groups at once, they wait for those to
// complete, or for 50 ms at most, unless the groups are too many for messages to share batches.
//
// Names that a pattern or queue group wants share one named batch, which keeps their order. A
// client does not know these names, so it puts all that alternate into one, and its daemon divides
// that.
//
// Thread-safe. It uses the overlay only from mailbox calls, so it may outlive the overlay.
#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <vector>

#include <boost/unordered/unordered_flat_map.hpp>

#include <canopy/node.hpp>

#include "base/dialability.hpp"
#include "base/fifo.hpp"
#include "io/mailbox.hpp"
#include "io/timer_queue.hpp"
#include "node/publish_handlers.hpp"
#include "node/shared_index.hpp"
#include "overlay/wire/batch.hpp"
#include "overlay/wire/log_labels.hpp"

namespace canopy::client {
class Client;
}

namespace canopy::node {

class LocalPeer;

class PublishIntake : public std::enable_shared_from_this<PublishIntake> {
 public:
  // It serves either an overlay or a client. The functions for a daemon's sessions need an overlay.
  PublishIntake(LocalPeer* overlay, client::Client* client, std::shared_ptr<Mailbox> mailbox,
                boost::asio::any_io_executor executor, const NodeOptions& options);

  static PublishIntake& of(Node& node);
  std::size_t payload_limit() const noexcept { return payload_bytes_max_; }
  void limit_payload(std::size_t bytes) noexcept { payload_bytes_max_ = bytes; }

  // `condition` is as in wire::LogLabels.
  void publish(GroupName&& group, const Payload& payload, PublishOptions&& options,
               detail::Completion<PublishResult> done, Recipients recipients = Recipients::all,
               std::string_view condition = {});

  // Publishes a batch that is encoded already. `completion` is called on any thread for each part
  // of the outcome, and with a count of 0 while the batch waits for flow control.
  void publish(GroupName group, wire::Batch batch, PublishOptions options,
               BatchCompletion completion, Recipients recipients = Recipients::all,
               wire::LabelsRef labels = nullptr);

  // An invalid name is left to a batch of its own, which fails.
  NameClass classify(const GroupName& group, bool may_be_long = false) const;
  const SharedIndex& index() const noexcept { return *index_; }
  bool uses_routes() const noexcept { return index_->uses_routes(); }
  // Whether all subscribers get its messages over channels.
  bool is_direct(const GroupName& group) const;
  // Whether members of this queue group on several peers have the name or pattern.
  bool is_shared(const GroupName& group, bool literal, std::string_view queue) const;
  // These call `done` on the node's executor. See HeadStarts and Messaging.
  void when_joins_complete(std::function<void()> done);
  void when_joins_known(std::function<void()> done);
  void when_not_created(const GroupName& group, std::function<void()> done);
  // The same for GroupAdmin::restrictions().
  void restrictions(const GroupName& group, detail::Completion<GroupDefinition> done);

  // Call before posting any other operation, so that it keeps its place among the publishes.
  void seal();
  // For a message of the chain that has failed before it came here.
  void break_chain(std::uint64_t chain);
  // Fails what has not been handed over. The mailbox must be closed first.
  void close();
  // For PublishHandlers.
  void completed(std::size_t messages, std::uint64_t wide_round);

  const std::shared_ptr<Dialability> dialability = std::make_shared<Dialability>();

 private:
  std::function<void()> on_executor(std::function<void()> done) const;
  struct OpenBatch {
    GroupName group;
    PublishOptions options;
    wire::BatchWriter writer;
    std::shared_ptr<PublishHandlers> handlers;
    Recipients recipients = Recipients::all;
    std::shared_ptr<wire::LogLabels> labels = nullptr;
    std::vector<std::string> ids = {};  // of a client, instead of labels
  };

  // The batches that one mailbox call hands over.
  struct Round {
    std::vector<OpenBatch> batches;
    // The latest batch by chain and by hash of the name. A collision only closes a batch early.
    boost::unordered_flat_map<std::uint64_t, std::size_t> latest = {};
    std::size_t indexed = 0;  // batches that `latest` knows
    std::size_t messages = 0;
    std::size_t bytes = 0;
    bool posted = false;
  };

  // With the lock held:
  bool goes_by_name(const GroupName& group, const PublishOptions& options);
  bool alternates(const GroupName& group, const PublishOptions& options);
  void seal_round();
  OpenBatch* find_batch(const GroupName& group, const PublishOptions& options, std::size_t size);
  void post_round(std::unique_lock<std::mutex>& lock);
  // On the overlay's thread:
  void run_next_round();
  // `wide_round` is the number of the batch's round if that has very many batches, and otherwise 0.
  void submit_slice(std::size_t first, std::uint64_t wide_round);
  void prefetch(std::span<const OpenBatch> next);
  void submit(OpenBatch& open, std::uint64_t wide_round);
  void submit_to_client(OpenBatch& open);
  TimerQueue& timers() const;
  void end_deferral_after(Duration time);

  LocalPeer* const overlay_;
  client::Client* const client_;
  const std::shared_ptr<Mailbox> mailbox_;
  const boost::asio::any_io_executor executor_;
  const boost::asio::any_completion_executor handler_executor_;
  const Mailbox::Limits limits_;
  std::atomic<std::size_t> payload_bytes_max_;
  const std::string cluster_;
  const std::shared_ptr<const SharedIndex> index_;
  TimerQueue::Entry timer_ = TimerQueue::none;  // of the overlay's thread
  std::unique_ptr<Round> running_;              // likewise

  std::mutex mutex_;
  std::unique_ptr<Round> round_;  // still open
  Fifo<std::unique_ptr<Round>> sealed_;
  std::unique_ptr<Round> spare_;
  std::uint64_t generation_ = 0;  // of the index, for the open round
  GroupName wanted_;              // the latest name that went by name in that generation
  std::size_t streak_ = 0;        // of a client: messages in a row that went by that name and key
  std::string streak_key_;
  std::size_t queued_messages_ = 0;
  std::size_t queued_bytes_ = 0;
  std::size_t latest_batch_bytes_ = 0;
  std::size_t incomplete_ = 0;  // messages that were handed over
  std::uint64_t wide_rounds_ = 0;
  std::size_t awaited_batches_ = 0;  // of the latest wide round
  bool deferring_ = false;
  bool closed_ = false;
};

}  // namespace canopy::node
