#include "clients/nats/discovery.hpp"

#include "base/options/option_value.hpp"
#include "base/text/daemon_groups.hpp"
#include "io/clock.hpp"

namespace canopy::clients::nats {
namespace {

constexpr auto join_retry_interval = std::chrono::milliseconds(20);
// A leaf that starts later greets this daemon itself, so repeating only repairs losses.
constexpr auto greeting_interval = std::chrono::seconds(10);
constexpr auto review_interval = std::chrono::milliseconds(900);  // every other tick
constexpr std::size_t discovery_events_max = 64;

GroupName mailbox_of(const Key& peer) {
  return {"nats." + peer.to_hex(), std::string(daemon_creator)};
}

}  // namespace

Discovery::Discovery(Node& node, std::string own_address, std::function<void()> changed)
    : node_(node),
      own_address_(std::move(own_address)),
      changed_(std::move(changed)),
      retry_(node.get_executor()) {
  join();
}

void Discovery::join() {
  JoinOptions options;
  options.direct = true;
  node_.async_join(mailbox_of(node_.self().id), options,
                   [this](boost::system::error_code error, Subscription subscription) {
                     if (error == errc::shutting_down) return;
                     if (error) {
                       retry_.expires_after(join_retry_interval);
                       return retry_.async_wait([this](boost::system::error_code cancelled) {
                         if (!cancelled) join();
                       });
                     }
                     subscription_ = std::move(subscription);
                     receive();
                     tick(net::mono_now());
                     changed_();
                   });
}

void Discovery::receive() {
  subscription_.async_receive(
      discovery_events_max, [this](boost::system::error_code error, const std::vector<Event>& all) {
        if (error) return;
        for (const Event& event : all)
          if (const auto* message = std::get_if<Message>(&event)) heard(*message);
        receive();
      });
}

// A sender that is not a leaf is removed by the next review.
void Discovery::heard(const Message& message) {
  const std::string address(message.payload.view());
  if (!address.empty() && !parse_endpoint(address)) return;
  Leaf& leaf = leaves_[message.id.publisher];
  if (message.id.incarnation < leaf.incarnation) return;
  leaf.incarnation = message.id.incarnation;
  if (!message.headers.empty()) tell(message.id.publisher, false);
  if (std::exchange(leaf.address, address) != address) changed_();
}

void Discovery::tick(MonoTime now) {
  if (!is_ready() || now < next_review_) return;
  next_review_ = now + review_interval;
  node_.async_status([this, now](boost::system::error_code error, const NodeStatus& status) {
    if (!error) review(status.leaves, now);
  });
}

void Discovery::review(const std::vector<PeerInfo>& leaves, MonoTime now) {
  const std::vector<std::string> before = addresses();
  std::map<Key, Leaf> known = std::exchange(leaves_, {});
  for (const PeerInfo& peer : leaves) {
    Leaf& leaf = leaves_[peer.id] = std::move(known[peer.id]);
    if (leaf.incarnation < peer.incarnation) leaf = {peer.incarnation, {}, {}};
    if (leaf.address || now < leaf.next_greeting) continue;
    leaf.next_greeting = now + greeting_interval;
    tell(peer.id, true);
  }
  if (addresses() != before) changed_();
}

void Discovery::tell(const Key& peer, bool wants_answer) {
  PublishOptions options;
  if (wants_answer) options.headers.emplace_back("answer", "");
  node_.async_publish(mailbox_of(peer), Payload(own_address_), std::move(options),
                      [](boost::system::error_code, const PublishResult&) {});
}

void Discovery::withdraw() {
  own_address_.clear();
  for (const auto& [peer, leaf] : leaves_)
    if (leaf.address) tell(peer, false);
}

std::vector<std::string> Discovery::addresses() const {
  std::vector<std::string> all{own_address_};
  for (const auto& [peer, leaf] : leaves_) all.push_back(leaf.address.value_or(""));
  std::erase(all, "");
  std::ranges::sort(all);
  all.erase(std::unique(all.begin(), all.end()), all.end());
  return all;
}

}  // namespace canopy::clients::nats
