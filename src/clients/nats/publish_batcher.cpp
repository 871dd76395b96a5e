#include "clients/nats/publish_batcher.hpp"

#include <boost/asio/post.hpp>

#include "base/text.hpp"
#include "overlay/node/operation_context.hpp"
#include "overlay/node/publish_intake.hpp"
#include "overlay/wire/named_batch.hpp"

namespace canopy::clients::nats {
namespace {

// The completion of a costlier batch is always reported, because it frees much of a window.
constexpr std::size_t unreported_cost_max = 2048;

}  // namespace

// A batch on its way. The overlay's thread calls completed().
struct PublishBatcher::Flight {
  boost::asio::any_io_executor executor;
  std::weak_ptr<Owner> owner;  // which must not be destroyed on that thread
  std::shared_ptr<Unreported> unreported;
  wire::Batch batch;
  std::size_t cost = 0;
  bool has_requests = false;
  std::uint32_t done = 0;
  bool has_reported = false;

  void completed(const node::BatchOutcome& outcome) {
    if (outcome.count == 0) return;
    const PublishResult& first = outcome.first;
    if (outcome.error == errc::no_such_group
            ? has_requests
            : outcome.error || (has_requests && (first.no_subscribers || !first.without_group))) {
      has_reported = true;
      boost::asio::post(executor, [to = owner, all = batch, outcome] {
        if (const auto alive = to.lock()) report(*alive, all, outcome);
      });
    }
    if ((done += outcome.count) < batch.count) return;
    std::size_t reported = cost;
    if (!has_reported && cost <= unreported_cost_max) {
      unreported->cost += cost;
      if (!unreported->awaited) return;
      reported = unreported->cost.exchange(0);
    }
    boost::asio::post(executor, [to = owner, reported] {
      if (const auto alive = to.lock()) alive->on_completed(reported);
    });
  }

  static void report(Owner& to, const wire::Batch& all, const node::BatchOutcome& outcome) {
    PublishResult result = outcome.first;
    wire::BatchReader reader(all.body.view(), all.count);
    for (std::uint32_t index = 0; index < outcome.offset; ++index) reader.next();
    for (std::uint32_t index = 0; index < outcome.count; ++index, ++result.position) {
      const wire::NamedEntry entry = wire::NamedEntry::parse(reader.next());
      Content content;
      content.payload =
          Payload(wire::parse_content(entry.content, content.headers, SIZE_MAX).value());
      to.on_outcome(entry.name, std::move(content), outcome.error, result);
    }
  }
};

bool PublishBatcher::serves(const GroupName& subject) const {
  const auto is_ascii = [](char byte) { return byte > ' ' && byte <= '~'; };
  return subject.name.size() <= max_name_size && std::ranges::all_of(subject.name, is_ascii) &&
         node::PublishIntake::of(hub_.node).is_open(subject) &&
         !node::OperationContext::is_reserved(subject.name, hub_.cluster);
}

bool PublishBatcher::add(std::string_view subject, const Headers& headers, std::string_view payload,
                         std::size_t cost, bool is_request) {
  const auto content_size = wire::encoded_size(headers, payload, hub_.payload_bytes_max);
  if (!content_size) return false;
  const wire::NamedEntry prefix{0, subject, {}};
  const std::size_t size = prefix.size() + *content_size;
  // The node would search a batch above the payload limit for oversized messages.
  if (!writer_.has_room_for(size) ||
      bytes_ + wire::batch_prefix_size + size > hub_.payload_bytes_max)
    return false;
  wire::write_content(prefix.append_to(writer_, *content_size), headers, payload);
  bytes_ += wire::batch_prefix_size + size;
  cost_ += cost;
  has_requests_ = has_requests_ || is_request;
  return true;
}

void PublishBatcher::flush(const std::weak_ptr<Owner>& owner, const std::string& token) {
  bytes_ = 0;
  const auto flight = std::make_shared<Flight>(Flight{hub_.node.get_executor(), owner, unreported_,
                                                      writer_.finish(), std::exchange(cost_, 0),
                                                      std::exchange(has_requests_, false)});
  node::PublishIntake::of(hub_.node).publish(
      {}, flight->batch, {.token = token},
      [flight](const node::BatchOutcome& outcome) { flight->completed(outcome); },
      node::Recipients::by_name);
}

std::size_t PublishBatcher::collect(bool waiting) {
  unreported_->awaited = waiting;
  return unreported_->cost.exchange(0);
}

}  // namespace canopy::clients::nats
