#include "clients/nats/publish_batcher.hpp"

#include <boost/asio/post.hpp>

#include "base/error_cause.hpp"
#include "base/text.hpp"
#include "node/publish_intake.hpp"
#include "overlay/peer/common/operation_context.hpp"
#include "overlay/wire/named_batch.hpp"

namespace canopy::clients::nats {
namespace {

// The completion of a costlier batch is always reported, because it frees much of a window.
constexpr std::size_t unreported_cost_max = 2048;
// A client that has sent this many batches without waiting does not need its receipts at once.
constexpr unsigned unhurried_from = 256;

}  // namespace

// A batch on its way. The overlay's thread calls completed().
struct PublishBatcher::Flight {
  boost::asio::any_io_executor executor;
  std::weak_ptr<Owner> owner;  // which must not be destroyed on that thread
  std::shared_ptr<Unreported> unreported;
  std::string group;
  wire::Batch batch;
  std::size_t cost = 0;
  bool has_requests = false;
  std::uint32_t done = 0;
  bool has_reported = false;

  void completed(const node::BatchOutcome& outcome) {
    if (outcome.count == 0) return;
    const PublishResult& first = outcome.first;
    if (outcome.error == errc::no_such_group
            ? has_requests ||
                  (error_cause(outcome.error) == ErrorCause::deleted && !first.no_subscribers)
            : outcome.error || (has_requests && (node::has_reached_nobody(first) ||
                                                 !(first.without_group || first.bypassed_root) ||
                                                 first.persisted))) {
      has_reported = true;
      boost::asio::post(executor, [to = owner, name = group, all = batch, outcome] {
        if (const auto alive = to.lock()) report(*alive, name, all, outcome);
      });
    }
    if ((done += outcome.count) < batch.count) return;
    std::size_t reported = cost;
    if (!has_reported && cost <= unreported_cost_max) {
      unreported->cost += cost;
      if (!unreported->awaited) return;
      reported = unreported->cost.exchange(0);
    }
    boost::asio::post(executor, [to = owner, reported, period = unreported->period] {
      if (const auto alive = to.lock()) alive->on_completed(reported, period);
    });
  }

  static void report(Owner& to, const std::string& group, const wire::Batch& all,
                     const node::BatchOutcome& outcome) {
    PublishResult result = outcome.first;
    wire::BatchReader reader(all.body.view(), all.count);
    for (std::uint32_t index = 0; index < outcome.offset; ++index) reader.next();
    for (std::uint32_t index = 0; index < outcome.count; ++index, ++result.position) {
      const wire::NamedEntry entry = group.empty() ? wire::NamedEntry::parse(reader.next())
                                                   : wire::NamedEntry{0, group, reader.next()};
      Content content;
      content.payload =
          Payload(wire::parse_content(entry.content, content.headers, SIZE_MAX).value());
      to.on_outcome(entry.name, std::move(content), outcome.error, result);
    }
  }
};

PublishBatcher::Route PublishBatcher::route_of(const GroupName& subject) const {
  if (group_places_.contains(subject.name)) return Route::open_group;
  if (subject.name.size() > max_name_size) return Route::none;
  switch (node::PublishIntake::of(hub_.node).classify(subject)) {
    case node::NameClass::open: return Route::named;
    case node::NameClass::wanted: return Route::wanted;
    case node::NameClass::group: break;
  }
  return is_valid_name(subject.name) &&
                 !node::OperationContext::is_reserved(subject.name, hub_.cluster)
             ? Route::group
             : Route::none;
}

bool PublishBatcher::add(Route route, const std::string& subject, const Headers& headers,
                         std::string_view payload, std::string_view id, std::size_t cost,
                         bool is_request) {
  const auto content_size = wire::encoded_size(headers, payload, hub_.payload_bytes_max);
  if (route == Route::none || !content_size) return false;
  const bool is_named = route == Route::named || route == Route::wanted;
  const wire::NamedEntry prefix{0, subject, {}};
  const std::size_t size = *content_size + (is_named ? prefix.size() : 0);
  // The node would search a batch above the payload limit for oversized messages.
  const std::size_t bytes = wire::batch_prefix_size + size;
  if (bytes > hub_.payload_bytes_max) return false;
  OpenBatch* batch = &named_;
  if (!is_named) {
    const auto [place, added] = group_places_.try_emplace(subject, groups_.size());
    batch = added ? &groups_.emplace_back(OpenBatch{subject}) : &groups_[place->second];
  }
  if (!batch->writer.has_room_for(size) || batch->bytes + bytes > hub_.payload_bytes_max) {
    send(named_);
    send(*batch);
  }
  if (!id.empty()) {
    if (!batch->labels) batch->labels = std::make_shared<wire::LogLabels>();
    batch->labels->set_id(batch->writer.count(), wire::hash_publish_id(id));
  }
  wire::write_content(
      is_named ? prefix.append_to(batch->writer, *content_size) : batch->writer.append(size),
      headers, payload);
  batch->bytes += bytes;
  batch->cost += cost;
  batch->has_requests = batch->has_requests || is_request;
  return true;
}

// A subject can move from the named batch to a group's, but not back, so the named one goes first.
void PublishBatcher::flush() {
  send(named_);
  if (groups_.empty()) return;
  for (OpenBatch& batch : std::exchange(groups_, {})) send(batch);
  group_places_ = {};
}

void PublishBatcher::send(OpenBatch& batch) {
  if (batch.writer.count() == 0) return;
  batch.bytes = 0;
  const auto flight = std::make_shared<Flight>(
      Flight{hub_.node.get_executor(), owner_, unreported_, batch.group, batch.writer.finish(),
             std::exchange(batch.cost, 0), std::exchange(batch.has_requests, false)});
  node::PublishIntake::of(hub_.node).publish(
      {batch.group, {}}, flight->batch,
      {.token = token_,
       .sender = sender_,
       .expects_reply = flight->has_requests,
       .unhurried = ++unawaited_batches_ > unhurried_from},
      [flight](const node::BatchOutcome& outcome) { flight->completed(outcome); },
      batch.group.empty() ? node::Recipients::by_name : node::Recipients::all,
      std::exchange(batch.labels, nullptr));
}

std::size_t PublishBatcher::begin_period(std::uint64_t period) {
  flush();
  const std::size_t cost = collect(true);
  unreported_ = std::make_shared<Unreported>();
  unreported_->period = period;
  return cost;
}

std::size_t PublishBatcher::collect(bool waiting) {
  if (waiting) unawaited_batches_ = 0;
  unreported_->awaited = waiting;
  return unreported_->cost.exchange(0);
}

}  // namespace canopy::clients::nats
