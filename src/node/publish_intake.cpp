#include "node/publish_intake.hpp"

#include "base/prefetch.hpp"
#include "node/client/queries.hpp"
#include "node/local_peer.hpp"
#include "node/node_core.hpp"
#include "overlay/peer/common/removal_header.hpp"
#include "overlay/wire/key_header.hpp"
#include "overlay/wire/named_batch.hpp"

namespace canopy::node {
namespace {

constexpr std::size_t defer_from_messages = 16;
constexpr Duration deferral_max = std::chrono::milliseconds(1);
constexpr std::size_t slice_batches_max = 192;
constexpr std::size_t kept_batches_max = 8192;
// Publishes that are spread over many groups form batches only if many are handed over together.
// After a round of this many batches, the next one therefore waits until nearly all have completed.
constexpr std::size_t wide_round_batches = 64;
constexpr std::size_t straggler_share = 64;
// If not even this many messages have shared a batch, waiting gains nothing, and rounds overlap.
constexpr std::size_t sparse_round_batches = 1024;
constexpr std::size_t sparse_awaited_share = 16;
constexpr std::size_t sparse_slice_batches_max = 512;
constexpr Duration deferral_per_batch = std::chrono::microseconds(50);
constexpr Duration wide_deferral_max = std::chrono::milliseconds(50);

bool is_sparse(std::size_t batches, std::size_t messages) {
  return batches >= sparse_round_batches && messages == batches;
}

std::size_t hash_of(const GroupName& group) { return std::hash<std::string>{}(group.name); }

bool same_terms(const PublishOptions& a, const PublishOptions& b) {
  return a.ack == b.ack && a.members_time == b.members_time && a.token == b.token &&
         a.chain == b.chain && a.origin == b.origin && a.only_queue_group == b.only_queue_group &&
         a.require_storage == b.require_storage && a.sender == b.sender &&
         a.expects_reply == b.expects_reply && a.unhurried == b.unhurried && a.key == b.key &&
         !a.if_position && !b.if_position;
}

wire::Batch part_of(const wire::Batch& batch, std::uint32_t first, std::uint32_t end) {
  return {wire::slice_batch(batch.body, batch.count, first, end - first), end - first};
}

// Publishes the runs of messages that `check` accepts, and fails the others in their places.
template <class Check>
void publish_accepted(LocalPeer& overlay, const GroupName& group, const wire::Batch& batch,
                      const PublishOptions& options, const BatchObserverRef& done, Check check,
                      Recipients recipients, const wire::LabelsRef& labels) {
  std::uint32_t first = 0;
  for (std::uint32_t i = 0; i <= batch.count; ++i) {
    const errc error = i < batch.count ? check(i) : errc{};
    if (i < batch.count && error == errc{}) continue;
    const bool named = recipients == Recipients::by_name;
    if (first < i && (named || recipients == Recipients::all)) {
      const bool is_whole = !labels || i - first == batch.count;
      overlay.messaging().publish(
          group, part_of(batch, first, i), first, options, done, named,
          is_whole ? labels : std::make_shared<wire::LogLabels>(labels->slice(first, i - first)));
    } else if (first < i) {
      overlay.messaging().anycast(group, part_of(batch, first, i), first, options,
                                  recipients == Recipients::one_when_free, done);
    }
    first = i + 1;
    if (error == errc{}) continue;
    overlay.messaging().break_chain(options.chain);
    done->report({i, 1, error});
  }
}

}  // namespace

PublishIntake::PublishIntake(LocalPeer* overlay, client::Client* client,
                             std::shared_ptr<Mailbox> mailbox,
                             boost::asio::any_io_executor executor, const NodeOptions& options)
    : overlay_(overlay),
      client_(client),
      mailbox_(std::move(mailbox)),
      executor_(std::move(executor)),
      handler_executor_(executor_),
      limits_{options.mailbox_calls_max, options.mailbox_bytes_max},
      payload_bytes_max_(options.payload_bytes_max),
      cluster_(options.cluster),
      index_(overlay ? overlay->interest_index() : nullptr) {}

PublishIntake& PublishIntake::of(Node& node) { return node.core_->intake(); }

void PublishIntake::publish(GroupName&& group, const Payload& payload, PublishOptions&& options,
                            detail::Completion<PublishResult> done, Recipients recipients,
                            std::string_view condition) {
  wire::add_key_header(options.headers, options.key);
  if (options.remove) {
    node::add_removal_header(options.headers);
    options.require_storage = true;
  }
  auto size = wire::encoded_size(options.headers, payload.view(), payload_bytes_max_);
  if (options.id.size() > wire::publish_id_bytes_max) size = errc::too_large;
  const bool has_id = !options.id.empty();
  const wire::IdHash id = has_id ? wire::hash_publish_id(options.id) : wire::IdHash{};
  const auto own =
      boost::asio::get_associated_executor(done, boost::asio::any_completion_executor());
  const bool plain = !boost::asio::get_associated_cancellation_slot(done).is_connected() &&
                     (!own || own == handler_executor_);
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
    const auto refused = std::make_shared<PublishHandlers>(executor_);
    refused->add(std::move(handler));
    return refused->report({0, 1, error});
  }

  std::string name;
  std::uint64_t key = 0;
  if (recipients == Recipients::all &&
      (client_ ? alternates(group, options) : goes_by_name(group, options))) {
    recipients = Recipients::by_name;
    name.swap(group.name);
    key = interest::hash_key(options.key);
  }
  if (overlay_ || recipients == Recipients::by_name) options.key.clear();
  std::string id_text = std::exchange(options.id, {});
  const wire::NamedEntry prefix{key, name, {}};
  if (!round_) {
    round_ = spare_ ? std::move(spare_) : std::make_unique<Round>();
    round_->batches.reserve(awaited_batches_ + awaited_batches_ / 8);
  }
  const Headers headers = std::exchange(options.headers, {});
  OpenBatch* batch = find_batch(group, options, *size + (name.empty() ? 0 : prefix.size()));
  if (!batch || batch->recipients != recipients || !condition.empty() ||
      (batch->labels && !batch->labels->condition.empty())) {
    batch = &round_->batches.emplace_back(OpenBatch{std::move(group),
                                                    std::move(options),
                                                    {},
                                                    std::make_shared<PublishHandlers>(executor_),
                                                    recipients});
  }
  // Growing step by step would copy a busy group's batch twice.
  if (deferring_ && round_->batches.size() == 1 && round_->messages == 0)
    batch->writer.reserve(latest_batch_bytes_, 0);
  if (!condition.empty()) {
    batch->labels = std::make_shared<wire::LogLabels>();
    batch->labels->condition = condition;
  }
  if (has_id && client_) {
    batch->ids.resize(batch->writer.count());
    batch->ids.push_back(std::move(id_text));
  } else if (has_id) {
    if (!batch->labels) batch->labels = std::make_shared<wire::LogLabels>();
    batch->labels->set_id(batch->writer.count(), id);
  }
  wire::write_content(
      name.empty() ? batch->writer.append(*size) : prefix.append_to(batch->writer, *size), headers,
      payload.view());
  batch->handlers->add(std::move(handler));
  ++round_->messages;
  round_->bytes += *size;
  ++queued_messages_;
  queued_bytes_ += *size;
  if (!deferring_ || queued_messages_ >= limits_.calls_max / 4 ||
      queued_bytes_ >= limits_.bytes_max / 4)
    post_round(lock);
}

NameClass PublishIntake::classify(const GroupName& group, bool may_be_long) const {
  const std::string& name = group.name;
  const std::string& creator = group.creator.empty() ? cluster_ : group.creator;
  const NameClass found =
      name.size() > max_name_size ? NameClass::open : index_->classify(creator, name);
  const bool is_named = found != NameClass::group && !name.empty() &&
                        name.size() <= (may_be_long ? wire::long_name_bytes_max : max_name_size) &&
                        is_printable(name) &&
                        (group.creator.empty() || is_valid_name(group.creator)) &&
                        !OperationContext::is_reserved(name, creator);
  return is_named ? found : NameClass::group;
}

bool PublishIntake::goes_by_name(const GroupName& group, const PublishOptions& options) {
  if (generation_ == index_->generation()) {
    if (!group.name.empty() && group == wanted_) return true;
    const OpenBatch* latest =
        round_ && !round_->batches.empty() ? &round_->batches.back() : nullptr;
    if (latest && latest->recipients == Recipients::all && latest->group == group) return false;
  }
  const bool by_name = classify(group, options.long_name) != NameClass::group;
  // Otherwise a name's messages could be in two open batches.
  if (const std::uint64_t now = index_->generation(); std::exchange(generation_, now) != now) {
    seal_round();
    wanted_ = {};
  }
  if (by_name && group.name.size() <= max_name_size && !round_) wanted_ = group;
  return by_name;
}

bool PublishIntake::alternates(const GroupName& group, const PublishOptions& options) {
  constexpr std::size_t streak_max = 16;
  if (!round_ || round_->batches.empty() || options.chain != 0 || options.sender != 0) return false;
  const OpenBatch& latest = round_->batches.back();
  if (latest.group == group && latest.options.key == options.key) return false;
  streak_ = group == wanted_ && options.key == streak_key_ ? streak_ + 1 : 0;
  wanted_ = group;
  streak_key_ = options.key;
  // A message that has to leave its named batch takes its key from its header.
  return streak_ < streak_max && is_valid_name(group.name) &&
         client::key_in(options.headers) == options.key;
}

bool PublishIntake::is_direct(const GroupName& group) const {
  return index_->is_direct(group.creator.empty() ? cluster_ : group.creator, group.name);
}

std::function<void()> PublishIntake::on_executor(std::function<void()> done) const {
  return [executor = executor_, done = std::move(done)] { boost::asio::post(executor, done); };
}

void PublishIntake::when_joins_complete(std::function<void()> done) {
  mailbox_->post_always([this, done = on_executor(std::move(done))] {
    overlay_->messaging().head_starts().when_complete(done);
  });
}

void PublishIntake::when_joins_known(std::function<void()> done) {
  mailbox_->post_always([this, done = on_executor(std::move(done))] {
    overlay_->messaging().head_starts().when_known(done);
  });
}

void PublishIntake::when_not_created(const GroupName& group, std::function<void()> done) {
  mailbox_->post_always([this, group, done = on_executor(std::move(done))] {
    overlay_->messaging().when_not_created(group, done);
  });
}

void PublishIntake::restrictions(const GroupName& group, detail::Completion<GroupDefinition> done) {
  auto operation = Operation<GroupDefinition>::start(executor_, std::move(done));
  seal();
  const Mailbox::Posted posted = mailbox_->post(
      [this, group, operation] {
        client_ ? client::restrictions(*client_, group, operation)
                : overlay_->admin().restrictions(group, operation);
      },
      0);
  if (posted == Mailbox::Posted::taken) return;
  operation->fail(posted == Mailbox::Posted::full ? errc::queue_full : errc::shutting_down);
}

bool PublishIntake::is_shared(const GroupName& group, bool literal, std::string_view queue) const {
  return index_->is_shared({group.name, group.creator.empty() ? cluster_ : group.creator}, literal,
                           queue);
}

// Only a group's latest batch is open, which keeps its order. A chain may span groups.
PublishIntake::OpenBatch* PublishIntake::find_batch(const GroupName& group,
                                                    const PublishOptions& options,
                                                    std::size_t size) {
  auto& batches = round_->batches;
  if (batches.empty()) return nullptr;
  std::size_t index = batches.size() - 1;
  // With and without the default creator, a name may mean the same group.
  if (overlay_ && batches[index].group.name != group.name) {
    auto& latest = round_->latest;
    for (std::size_t& next = round_->indexed; next < batches.size(); ++next) {
      latest[hash_of(batches[next].group)] = next;
      if (const std::uint64_t chain = batches[next].options.chain) latest[chain] = next;
    }
    const auto found = latest.find(hash_of(group));
    if (found == latest.end()) return nullptr;
    index = found->second;
    if (options.chain != 0) {
      const auto of_chain = latest.find(options.chain);
      if (of_chain == latest.end() || of_chain->second != index) return nullptr;
    }
  }
  OpenBatch& batch = batches[index];
  const bool fits =
      batch.group == group && same_terms(batch.options, options) && batch.writer.has_room_for(size);
  return fits ? &batch : nullptr;
}

void PublishIntake::publish(GroupName group, wire::Batch batch, PublishOptions options,
                            BatchCompletion completion, Recipients recipients,
                            wire::LabelsRef labels) {
  seal();
  const std::uint64_t chain = options.chain;
  const std::uint32_t count = batch.count;
  const std::size_t bytes = batch.body.size();
  const BatchObserverRef done = std::make_shared<CallingObserver>(std::move(completion));
  auto call = [this, group = std::move(group), batch = std::move(batch),
               options = std::move(options), done, recipients, labels = std::move(labels)] {
    wire::BatchReader reader(batch.body.view(), batch.count);
    Headers headers;
    publish_accepted(
        *overlay_, group, batch, options, done,
        [&](std::uint32_t) {
          if (batch.body.size() <= payload_bytes_max_) return errc{};
          std::string_view content = reader.next();
          if (recipients == Recipients::by_name) content = wire::NamedEntry::parse(content).content;
          const bool fits =
              wire::BatchReader(content, 1).next_payload(headers).size() <= payload_bytes_max_;
          return fits ? errc{} : errc::too_large;
        },
        recipients, labels);
  };
  const Mailbox::Posted posted =
      mailbox_->post(std::move(call), std::min(bytes, payload_bytes_max_.load()));
  if (posted == Mailbox::Posted::taken) return;
  break_chain(chain);
  done->report(
      {0, count, posted == Mailbox::Posted::full ? errc::queue_full : errc::shutting_down});
}

void PublishIntake::break_chain(std::uint64_t chain) {
  if (chain == 0) return;
  seal();
  mailbox_->post_always([this, chain] {
    client_ ? client_->break_chain(chain) : overlay_->messaging().break_chain(chain);
  });
}

// Releases the lock before waking the overlay's thread, which needs it at once.
void PublishIntake::post_round(std::unique_lock<std::mutex>& lock) {
  if (!round_ || std::exchange(round_->posted, true)) return;
  const bool asleep = mailbox_->enqueue([this] { run_next_round(); });
  lock.unlock();
  if (asleep) mailbox_->wake();
}

void PublishIntake::seal() {
  const std::lock_guard lock(mutex_);
  seal_round();
}

void PublishIntake::seal_round() {
  if (!round_) return;
  if (!round_->posted) mailbox_->post_always([this] { run_next_round(); });
  sealed_.push(std::move(round_));
}

void PublishIntake::close() {
  std::unique_lock lock(mutex_);
  closed_ = true;
  const std::tuple dropped(std::move(round_), std::exchange(sealed_, {}), std::move(running_));
  lock.unlock();
}

// Each round is posted once, in their order.
void PublishIntake::run_next_round() {
  bool deferring = false;
  bool awaiting = false;
  std::uint64_t wide_round = 0;
  {
    const std::lock_guard lock(mutex_);
    if (!spare_) spare_ = std::move(running_);
    running_ = sealed_.empty() ? std::move(round_) : sealed_.pop();
    const Round& round = *running_;
    queued_messages_ -= round.messages;
    queued_bytes_ -= round.bytes;
    latest_batch_bytes_ = round.batches.front().writer.size();
    incomplete_ += round.messages;
    if (const std::size_t batches = round.batches.size();
        overlay_ && batches >= wide_round_batches) {
      wide_round = ++wide_rounds_;
      awaited_batches_ = is_sparse(batches, round.messages) ? batches / sparse_awaited_share
                                                            : batches - batches / straggler_share;
    }
    awaiting = awaited_batches_ != 0;
    deferring = deferring_ = awaiting || incomplete_ >= defer_from_messages;
  }
  if (wide_round != 0) {
    const auto batches = static_cast<Duration::rep>(running_->batches.size());
    end_deferral_after(std::min(batches * deferral_per_batch, wide_deferral_max));
  } else if (deferring && !awaiting && timer_.first > timers().now() + deferral_max) {
    end_deferral_after(deferral_max);
  }
  submit_slice(0, wide_round);
}

// Between slices the links are written, so the roots start while the rest is being submitted.
void PublishIntake::submit_slice(std::size_t first, std::uint64_t wide_round) {
  Round& round = *running_;
  const CompletionScope completions;
  const std::size_t end =
      std::min(first + (is_sparse(round.batches.size(), round.messages) ? sparse_slice_batches_max
                                                                        : slice_batches_max),
               round.batches.size());
  if (client_) {
    for (std::size_t i = first; i < end; ++i) submit_to_client(round.batches[i]);
  } else {
    overlay_->at_one_time([&] {
      for (std::size_t i = first; i < end; ++i) {
        prefetch(std::span(round.batches).subspan(i + 1));
        submit(round.batches[i], wide_round);
      }
    });
  }
  if (end < round.batches.size())
    return mailbox_->continue_later([this, end, wide_round] { submit_slice(end, wide_round); });
  // A later round uses its memory again.
  if (round.batches.capacity() > kept_batches_max) round.batches = std::vector<OpenBatch>();
  round.batches.clear();
  round = {std::move(round.batches)};
}

void PublishIntake::prefetch(std::span<const OpenBatch> next) {
  std::array<std::string_view, 4> names;
  if (next.size() <= names.size()) return;
  prefetch_objects(next[names.size()], *next[0].handlers);
  prefetch_target(next[0].handlers, 1);
  prefetch_target(next[0].writer, 128);
  for (std::size_t i = 0; i < names.size(); ++i) names[i] = next[i].group.name;
  overlay_->messaging().prefetch_publishes(names);
}

TimerQueue& PublishIntake::timers() const {
  return client_ ? client_->uplink().timers() : overlay_->timers();
}

void PublishIntake::end_deferral_after(Duration time) {
  timers().cancel(timer_);
  timer_ = timers().after(time, [this] {
    timer_ = TimerQueue::none;
    std::unique_lock lock(mutex_);
    deferring_ = false;
    awaited_batches_ = 0;
    post_round(lock);
  });
}

void PublishIntake::submit(OpenBatch& open, std::uint64_t wide_round) {
  open.handlers->intake = weak_from_this();
  open.handlers->wide_round = wide_round;
  publish_accepted(
      *overlay_, open.group, open.writer.finish(), open.options, open.handlers,
      [&](std::uint32_t index) {
        return open.handlers->commit(index, 1) == 1 ? errc{} : errc::cancelled;
      },
      open.recipients, open.labels);
}

void PublishIntake::submit_to_client(OpenBatch& open) {
  open.handlers->intake = weak_from_this();
  const wire::Batch batch = open.writer.finish();
  if (!open.ids.empty()) open.ids.resize(batch.count);
  const bool waits_for_member = open.recipients == Recipients::one_when_free;
  client_->publish({.group = std::move(open.group),
                    .options = std::move(open.options),
                    .to_one = waits_for_member || open.recipients == Recipients::one,
                    .wait_for_member = waits_for_member,
                    .done = open.handlers,
                    .ids = std::move(open.ids),
                    .named = open.recipients == Recipients::by_name},
                   batch);
}

void PublishIntake::completed(std::size_t messages, std::uint64_t wide_round) {
  const std::lock_guard lock(mutex_);
  incomplete_ -= messages;
  if (awaited_batches_ != 0) {
    if (wide_round != wide_rounds_ || --awaited_batches_ != 0) return;
    deferring_ = false;
  }
  if (incomplete_ < defer_from_messages) deferring_ = false;
  // Sending a large share at once keeps batches from fragmenting.
  if (!round_ || round_->posted || (deferring_ && round_->messages < incomplete_ / 2)) return;
  round_->posted = true;
  mailbox_->post_always([this] { run_next_round(); });
}

}  // namespace canopy::node
