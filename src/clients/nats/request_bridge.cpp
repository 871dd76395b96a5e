#include "clients/nats/request_bridge.hpp"

#include <fmt/format.h>

#include "base/text.hpp"
#include "base/text/daemon_groups.hpp"
#include "base/text/excerpt.hpp"
#include "clients/nats/envelope.hpp"
#include "io/entropy.hpp"
#include "io/log.hpp"
#include "overlay/peer/common/batch_outcome.hpp"

namespace canopy::clients::nats {
namespace {

constexpr std::size_t open_requests_max = 1024;
constexpr std::size_t bridge_events_max = 64;

// Whoever can guess an inbox may be allowed to subscribe to it.
std::string random_inbox() {
  return fmt::format("{}{:016x}{:016x}.", inbox_prefix, node::system_entropy(),
                     node::system_entropy());
}

std::string token_of(const MessageId& id) {
  return fmt::format("{}-{:x}-{:x}", id.publisher.to_hex().substr(0, 16), id.incarnation,
                     id.sequence);
}

}  // namespace

RequestBridge::RequestBridge(Hub& hub, HasSubscriber has_subscriber)
    : hub_(hub), has_subscriber_(std::move(has_subscriber)), inbox_(random_inbox()) {}

void RequestBridge::keep_joined() {
  join(replies_, {inbox_ + '*', {}}, {.pattern = true, .direct = true});
  if (!replies_.subscription) return;
  join(requests_, {std::string(fallback_group), std::string(daemon_creator)},
       {.accept_anycast = false, .requests = open_requests_max, .flow = FlowPolicy::drop});
}

void RequestBridge::join(Intake& intake, const GroupName& name, const JoinOptions& options) {
  if (std::exchange(intake.active, true)) return;
  hub_.node.async_join(name, options, [this, &intake](error_code error, Subscription made) {
    intake.active = !error;
    if (error) return;
    intake.subscription = std::move(made);
    receive(intake);
    keep_joined();
  });
}

void RequestBridge::receive(Intake& intake) {
  intake.subscription.async_receive(bridge_events_max,
                                    [this, &intake](error_code error, std::vector<Event> events) {
                                      intake.active = !error;
                                      for (Event& event : events) (this->*intake.handle)(event);
                                      if (!error) receive(intake);
                                    });
}

// Any peer can send to the bridge, so it serves only groups that let anyone publish.
void RequestBridge::on_request(Event& event) {
  if (const auto* ended = std::get_if<RequestEnded>(&event))
    open_.erase(inbox_ + token_of(ended->id));
  auto* request = std::get_if<Message>(&event);
  if (!request || !request->request || request->headers.empty() ||
      request->headers.back().first != fallback_name_header)
    return;
  const GroupName subject{request->headers.back().second, {}};
  if (!has_subscriber_(subject.name)) return;
  const std::string reply = inbox_ + token_of(request->id);
  request->headers.back() = {std::string(fallback_reply_header), reply};
  open_.insert_or_assign(reply, std::move(*request));
  if (open_.size() == open_requests_max) {
    ++times_full_;
    if (log_limit_.allow())
      log::warn(
          "the limit of {} requests that await NATS subscribers is reached; the latest is for '{}'",
          open_requests_max, printable_excerpt(subject.name, max_name_size));
  }
  hub_.access.check(subject, GroupRight::publish, {}, Freshness::recent,
                    [this, subject, reply](error_code refusal) {
                      if (!refusal) return publish(subject, reply);
                      open_.erase(reply);
                    });
}

void RequestBridge::publish(const GroupName& subject, const std::string& reply) {
  const auto found = open_.find(reply);
  if (found == open_.end()) return;
  Message& request = found->second;
  hub_.node.async_publish(subject, std::exchange(request.payload, {}),
                          {.headers = std::exchange(request.headers, {})},
                          [this, reply](error_code error, const PublishResult& result) {
                            if (error || node::has_reached_nobody(result)) open_.erase(reply);
                          });
}

void RequestBridge::on_reply(Event& event) {
  auto* reply = std::get_if<Message>(&event);
  if (!reply) return;
  const auto request = open_.extract(reply->group.name);
  if (!request) return;
  const std::uint32_t status = service_status(reply->headers);
  hub_.node.async_reply(request.mapped(), reply->payload, {std::move(reply->headers), status},
                        [](error_code) {});
}

}  // namespace canopy::clients::nats
