#include "gateway/cluster/placement_group.hpp"

#include <canopy/error.hpp>

#include "base/text/daemon_groups.hpp"
#include "io/log.hpp"
#include "storage/placement/channel.hpp"

namespace canopy::routing {

using boost::system::error_code;

namespace {
GroupName placement_group() { return {std::string(placement_group_name), {}}; }
}  // namespace

// The key differs from the channel's, so that a notice cannot pass for a frame.
PlacementGroup::PlacementGroup(Loop& loop, detail::NodeRef node, std::string secret,
                               std::function<void(const Notice&)> heard, Loop::Task joined)
    : loop_(loop),
      node_(std::move(node)),
      secret_(std::move(secret) + "/notices"),
      heard_(std::move(heard)),
      joined_(std::move(joined)) {
  loop_.post([this] { join(); });
}

void PlacementGroup::leave() {
  has_left_ = true;
  subscription_ = {};
}

void PlacementGroup::join() {
  if (has_left_) return;
  JoinOptions options;
  options.flow = FlowPolicy::drop;
  options.accept_anycast = false;
  options.name = "gateway";
  node_.join(placement_group(), options,
             [this, mailbox = loop_.mailbox()](error_code error, Subscription subscription) {
               mailbox->post_always(
                   [this, error, joined = std::make_shared<Subscription>(std::move(subscription))] {
                     if (error) return rejoin(error);
                     subscription_ = std::move(*joined);
                     problem_.clear();
                     receive();
                     joined_();
                   });
             });
}

void PlacementGroup::rejoin(const error_code& error) {
  problem_ = "the gateway cannot join the group canopy.placement: " + error.message();
  if (error != errc::shutting_down) loop_.after(std::chrono::milliseconds(250), [this] { join(); });
}

void PlacementGroup::receive() {
  constexpr std::size_t events_max = 256;
  subscription_.async_receive(
      events_max, [this, mailbox = loop_.mailbox()](error_code error, std::vector<Event> events) {
        mailbox->post_always(
            [this, error, batch = std::make_shared<std::vector<Event>>(std::move(events))] {
              if (error) return rejoin(error);
              for (const Event& event : *batch) {
                if (const auto* detached = std::get_if<Detached>(&event))
                  return rejoin(detached->reason);
                if (const auto* message = std::get_if<Message>(&event)) take(message->payload);
              }
              receive();
            });
      });
}

void PlacementGroup::take(const Payload& payload) {
  if (const auto content = placement::without_mac(secret_, Buffer::copy_of(payload.view()))) {
    if (const auto notice = queue::unpack<Notice>(*content)) heard_(*notice);
  } else if (rejected_++ == 0) {
    log::warn("ignoring a gateway in this ring that has another --storage");
  }
}

void PlacementGroup::publish(const Notice& notice) {
  heard_(notice);
  if (!problem_.empty()) return;
  node_.publish(placement_group(), Payload(placement::with_mac(secret_, queue::pack(notice))), {},
                [](error_code, const PublishResult&) {});
}

}  // namespace canopy::routing
