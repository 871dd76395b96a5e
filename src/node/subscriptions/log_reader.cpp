#include "node/subscriptions/log_reader.hpp"

#include "durable/calls.hpp"
#include "durable/client.hpp"
#include "node/convert/access_text.hpp"
#include "node/convert/values.hpp"
#include "node/subscriptions/message_run.hpp"
#include "wire/batch.hpp"

namespace canopy::node {

bool LogReader::is_needed(durable::Client& client, const Id& group, const JoinOptions& options) {
  const scribe::Scribe& scribe = client.host().scribe;
  if (scribe.is_durable(group) || options.from || !options.consumer.empty()) return true;
  // After a restart of the whole ring, the group may look new until a gateway has restored it.
  return options.resume_after && durable::is_log_epoch(options.resume_after->epoch) &&
         scribe.access_version(group) == 0 && !scribe.history(group);
}

LogReader::LogReader(durable::Client& client, const wire::GroupName& group, JoinOptions options,
                     std::shared_ptr<detail::SubscriptionState> subscription,
                     std::function<void()> failed)
    : client_(client),
      name_(group),
      group_(scribe::group_id(group, Id::bits)),
      options_(std::move(options)),
      proof_(client.host().scribe.access_control().prove(group_, wire::Right::join,
                                                         token_key(options_.token))),
      subscription_(std::move(subscription)),
      failed_(std::move(failed)) {}

void LogReader::ask(durable::Call call, Step then) {
  call.set_epoch(options_.resume_after ? options_.resume_after->epoch : epoch_);
  client_.call(std::move(call), [weak = weak_from_this(), then](durable::Answer&& answer) {
    const auto self = weak.lock();
    if (!self) return;
    // An open subscription outlasts any outage. The tree reports the deletion of the group.
    const errc error = error_of(answer);
    const bool fatal = self->join_ || error == errc::denied || error == errc::unsupported;
    self->reading_ = false;
    if (error == errc{}) return (*self.*then)(answer);
    if (fatal) self->fail(error);
  });
}

void LogReader::start(std::shared_ptr<Operation<Subscription>> join) {
  join_ = std::move(join);
  subscription_->set_mode(GroupMode::durable);
  if (options_.resume_after || options_.from || !options_.consumer.empty()) options_.last = false;
  if (!options_.from || options_.from->kind != ReplayStart::Kind::time) return open();
  durable::Call call = durable::make_call(durable::Call::SEEK, name_, proof_);
  call.set_time(options_.from->value);
  ask(std::move(call), &LogReader::on_time_found);
}

void LogReader::on_time_found(const durable::Answer& answer) {
  options_.from = ReplayStart{ReplayStart::Kind::position, answer.position()};
  open();
}

void LogReader::open() {
  durable::Call call = durable::make_call(durable::Call::OPEN, name_, proof_);
  if (!options_.resume_after) call.set_consumer(options_.consumer);
  if (options_.last) call.set_start(durable::Call::LAST);
  if (options_.from) {
    const bool earliest = options_.from->kind == ReplayStart::Kind::earliest;
    call.set_start(earliest ? durable::Call::EARLIEST : durable::Call::POSITION);
    call.set_position(options_.from->value);
  }
  ask(std::move(call), &LogReader::on_opened);
}

void LogReader::on_opened(const durable::Answer& answer) {
  const durable::Head& head = answer.head();
  epoch_ = head.epoch();
  next_ = answer.position();
  if (const auto after = std::exchange(options_.resume_after, std::nullopt)) {
    // The group may have been created again, or restored from a backup.
    next_ = after->epoch == epoch_ ? std::min(after->sequence, head.last()) + 1 : 1;
    if (*after != StreamPosition{epoch_, next_ - 1})
      subscription_->push(Lost{0, true, LossCause::not_subscribed});
  }
  if (options_.last && next_ == head.last()) marked_last_ = next_;
  if (options_.last && marked_last_ == 0) subscription_->push(NoLast{});
  subscription_->set_position({epoch_, std::max(next_ - 1, marked_last_)});
  std::exchange(join_, nullptr)->complete({}, Subscription(subscription_));
  behind_ |= next_ <= head.last();
  read();
  poll_later();
}

void LogReader::on_multicast(const wire::Multicast& multicast, Message run) {
  if (!multicast.stored) {
    // Requests are not stored. A peer of an earlier version forwards messages without positions.
    if (multicast.asking.asker) subscription_->offer(std::move(run), multicast.count);
    behind_ = true;
  } else {
    Run live{std::move(run), multicast.count};
    behind_ |= live.message.epoch != epoch_ || live.message.position > next_ || !deliver(live);
  }
  read();
}

void LogReader::read() {
  if (epoch_ == 0 || !behind_ || reading_ || !page_.empty()) return;
  reading_ = true;
  behind_ = false;
  durable::Call call = durable::make_call(durable::Call::READ, name_, proof_);
  call.set_position(next_);
  ask(std::move(call), &LogReader::on_page);
}

void LogReader::on_page(const durable::Answer& answer) {
  const durable::Head& head = answer.head();
  if (head.epoch() != epoch_) return fail(errc::no_such_group);
  if (next_ < head.first()) {
    if (!subscription_->has_room()) return;  // the next poll tries again
    subscription_->push(Gap{epoch_, next_, head.first() - 1, LossCause::expired});
    next_ = head.first();
  }
  std::uint64_t end = next_;
  for (const std::string& bytes : answer.chunks()) {
    if (!add_chunk(bytes) || page_.back().message.position > end) return fail(errc::protocol);
    end = std::max(end, page_.back().message.position + page_.back().count);
  }
  behind_ |= !page_.empty() && end <= head.last();
  on_drained();
}

bool LogReader::add_chunk(const std::string& bytes) {
  const auto chunk = std::make_shared<durable::Chunk>();
  if (!durable::parse(bytes, *chunk) || !durable::is_valid(*chunk)) return false;
  Message message;
  message.group = to_group_name(name_);
  message.id = to_message_id(durable::first_id(*chunk));
  message.epoch = epoch_;
  message.position = chunk->position();
  std::string_view payload = chunk->batch();
  if (chunk->count() == 1) payload = wire::BatchReader(payload, 1).next_payload(message.headers);
  message.payload = Payload(chunk, payload);
  page_.push_back({std::move(message), chunk->count()});
  return true;
}

void LogReader::on_drained() {
  subscription_->set_access_version(client_.host().scribe.access_version(group_));
  while (!page_.empty() && deliver(page_.front())) page_.pop_front();
  read();
}

// The run must not start after `next_`. Returns false if the queue is full.
bool LogReader::deliver(Run& run) {
  const std::uint64_t known = next_ - run.message.position;
  if (known >= run.count) return true;
  if (known != 0) take_from_run(run.message, run.count, static_cast<std::uint32_t>(known), nullptr);
  run.count -= static_cast<std::uint32_t>(known);
  run.message.last = next_ == marked_last_;
  if (!subscription_->offer(run.message, run.count)) return false;
  next_ += run.count;
  return true;
}

void LogReader::poll_later() {
  client_.host().after(std::chrono::seconds(1), [weak = weak_from_this()] {
    const auto self = weak.lock();
    if (!self) return;
    self->behind_ = true;
    self->read();
    self->poll_later();
  });
}

void LogReader::stop(boost::system::error_code reason) {
  if (join_) join_->fail(reason);
  subscription_->detach(reason);
}

void LogReader::fail(errc error) {
  stop(error);
  failed_();
}

}  // namespace canopy::node
