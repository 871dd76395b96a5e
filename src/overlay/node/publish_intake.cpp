#include "overlay/node/publish_intake.hpp"

#include "overlay/node/node_core.hpp"
#include "overlay/node/overlay.hpp"

namespace canopy::node {
namespace {

constexpr std::size_t defer_from_messages = 16;
constexpr Duration deferral_max = std::chrono::milliseconds(1);
constexpr std::size_t open_batches_max = 64;

bool same_terms(const PublishOptions& a, const PublishOptions& b) {
  return a.ack == b.ack && a.members_time == b.members_time && a.token == b.token &&
         a.chain == b.chain;
}

wire::Batch part_of(const wire::Batch& batch, std::uint32_t first, std::uint32_t end) {
  return {wire::slice_batch(batch.body, batch.count, first, end - first), end - first};
}

// Publishes the runs of messages that `check` accepts, and fails the others in their places.
template <class Check>
void publish_accepted(Overlay& overlay, const GroupName& group, const wire::Batch& batch,
                      const PublishOptions& options, const BatchCompletion& done, Check check) {
  std::uint32_t first = 0;
  for (std::uint32_t i = 0; i <= batch.count; ++i) {
    const errc error = i < batch.count ? check(i) : errc{};
    if (i < batch.count && error == errc{}) continue;
    if (first < i)
      overlay.messaging().publish(group, part_of(batch, first, i), first, options, done);
    first = i + 1;
    if (error == errc{}) continue;
    overlay.messaging().break_chain(options.chain);
    done({i, 1, error});
  }
}

}  // namespace

PublishIntake::PublishIntake(Overlay& overlay, std::shared_ptr<Mailbox> mailbox,
                             boost::asio::any_io_executor executor, const NodeOptions& options)
    : overlay_(overlay),
      mailbox_(std::move(mailbox)),
      executor_(std::move(executor)),
      handler_executor_(executor_),
      limits_{options.mailbox_calls_max, options.mailbox_bytes_max},
      payload_bytes_max_(options.payload_bytes_max) {}

PublishIntake& PublishIntake::of(Node& node) { return node.core_->intake(); }

void PublishIntake::publish(GroupName group, const Payload& payload, PublishOptions options,
                            detail::Completion<PublishResult> done) {
  const auto size = wire::encoded_size(options.headers, payload.view(), payload_bytes_max_);
  const bool plain =
      !boost::asio::get_associated_cancellation_slot(done).is_connected() &&
      boost::asio::get_associated_executor(done, handler_executor_) == handler_executor_;
  PublishHandlers::Handler handler{std::move(done), nullptr};
  if (!plain)
    handler.operation = Operation<PublishResult>::start(executor_, std::move(handler.plain));

  std::unique_lock lock(mutex_);
  const bool full = size && (queued_messages_ >= limits_.calls_max ||
                             queued_bytes_ + payload.size() > limits_.bytes_max);
  if (closed_ || full || !size) {
    boost::system::error_code error = size ? errc::queue_full : size.error();
    if (closed_) error = errc::shutting_down;
    lock.unlock();
    if (full) mailbox_->count_refusal();
    break_chain(options.chain);
    PublishHandlers refused(executor_);
    refused.add(std::move(handler));
    return refused.complete({0, 1, error}, nullptr);
  }

  if (!round_) round_ = std::make_shared<Round>();
  const Headers headers = std::exchange(options.headers, {});
  OpenBatch* batch = find_batch(group, options, *size);
  if (!batch) {
    batch = &round_->batches.emplace_back(OpenBatch{
        std::move(group), std::move(options), {}, std::make_shared<PublishHandlers>(executor_)});
  }
  batch->writer.append(headers, payload.view(), *size);
  batch->handlers->add(std::move(handler));
  ++round_->messages;
  round_->bytes += *size;
  ++queued_messages_;
  queued_bytes_ += *size;
  if (!deferring_ || queued_messages_ >= limits_.calls_max / 4 ||
      queued_bytes_ >= limits_.bytes_max / 4)
    post_round(lock);
}

// Only a group's latest batch is open, which keeps its order. A chain may span groups.
PublishIntake::OpenBatch* PublishIntake::find_batch(const GroupName& group,
                                                    const PublishOptions& options,
                                                    std::size_t size) {
  auto& batches = round_->batches;
  for (std::size_t back = 1; back <= std::min(batches.size(), open_batches_max); ++back) {
    OpenBatch& batch = batches[batches.size() - back];
    // With and without the default creator, a name may mean the same group.
    const bool related = batch.group.name == group.name ||
                         (options.chain != 0 && batch.options.chain == options.chain);
    if (!related) continue;
    return batch.group == group && same_terms(batch.options, options) &&
                   batch.writer.has_room_for(size)
               ? &batch
               : nullptr;
  }
  return nullptr;
}

void PublishIntake::publish(GroupName group, wire::Batch batch, PublishOptions options,
                            const BatchCompletion& done) {
  seal();
  const std::uint64_t chain = options.chain;
  const std::uint32_t count = batch.count;
  const std::size_t bytes = batch.body.size();
  auto call = [this, group = std::move(group), batch = std::move(batch),
               options = std::move(options), done] {
    wire::BatchReader reader(batch.body.view(), batch.count);
    Headers headers;
    publish_accepted(overlay_, group, batch, options, done, [&](std::uint32_t) {
      const bool fits = batch.body.size() <= payload_bytes_max_ ||
                        reader.next_payload(headers).size() <= payload_bytes_max_;
      return fits ? errc{} : errc::too_large;
    });
  };
  const Mailbox::Posted posted =
      mailbox_->post(std::move(call), std::min(bytes, payload_bytes_max_));
  if (posted == Mailbox::Posted::taken) return;
  break_chain(chain);
  done({0, count, posted == Mailbox::Posted::full ? errc::queue_full : errc::shutting_down});
}

void PublishIntake::break_chain(std::uint64_t chain) {
  if (chain == 0) return;
  seal();
  mailbox_->post_always([this, chain] { overlay_.messaging().break_chain(chain); });
}

// Releases the lock before waking the overlay's thread, which needs it at once.
void PublishIntake::post_round(std::unique_lock<std::mutex>& lock) {
  if (!round_ || std::exchange(round_->posted, true)) return;
  const bool asleep = mailbox_->enqueue([this, round = round_] { run(*round); });
  lock.unlock();
  if (asleep) mailbox_->wake();
}

void PublishIntake::seal() {
  const std::lock_guard lock(mutex_);
  const auto round = std::exchange(round_, nullptr);
  if (round && !round->posted) mailbox_->post_always([this, round] { run(*round); });
}

void PublishIntake::close() {
  std::shared_ptr<Round> dropped;
  const std::lock_guard lock(mutex_);
  closed_ = true;
  dropped.swap(round_);
}

void PublishIntake::run(Round& round) {
  bool deferring = false;
  {
    const std::lock_guard lock(mutex_);
    if (round_.get() == &round) round_.reset();
    queued_messages_ -= round.messages;
    queued_bytes_ -= round.bytes;
    incomplete_ += round.messages;
    deferring = deferring_ = incomplete_ >= defer_from_messages;
  }
  if (deferring && !std::exchange(timer_set_, true))
    overlay_.timers().after(deferral_max, [this] { end_deferral(); });
  for (OpenBatch& open : round.batches) submit(open);
}

void PublishIntake::end_deferral() {
  timer_set_ = false;
  std::unique_lock lock(mutex_);
  deferring_ = false;
  post_round(lock);
}

void PublishIntake::submit(OpenBatch& open) {
  const BatchCompletion done = [weak = weak_from_this(),
                                handlers = open.handlers](BatchOutcome outcome) {
    const std::size_t count = outcome.count;
    if (count == 0) return;
    handlers->complete(std::move(outcome), [weak, count] {
      if (const auto self = weak.lock()) self->completed(count);
    });
  };
  publish_accepted(
      overlay_, open.group, open.writer.finish(), open.options, done,
      [&](std::uint32_t index) { return open.handlers->commit(index) ? errc{} : errc::cancelled; });
}

void PublishIntake::completed(std::size_t messages) {
  const std::lock_guard lock(mutex_);
  incomplete_ -= messages;
  if (incomplete_ < defer_from_messages) deferring_ = false;
  // Sending a large share at once keeps batches from fragmenting.
  if (!round_ || round_->posted || (deferring_ && round_->messages < incomplete_ / 4)) return;
  round_->posted = true;
  mailbox_->post_always([this, round = round_] { run(*round); });
}

}  // namespace canopy::node
