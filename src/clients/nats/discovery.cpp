#include "clients/nats/discovery.hpp"

#include "base/options/option_value.hpp"
#include "base/text/daemon_groups.hpp"
#include "io/clock.hpp"

namespace canopy::clients::nats {
namespace {

// The pause grows with the wait, because daemons that start together compete for the processor.
constexpr Duration join_pause_min = std::chrono::milliseconds(20);
constexpr Duration join_pause_max = std::chrono::seconds(1);
// A leaf that starts later greets this daemon itself, so repeating only repairs losses.
constexpr auto greeting_interval = std::chrono::seconds(10);
constexpr auto review_interval = std::chrono::milliseconds(900);  // every other tick
constexpr std::size_t discovery_events_max = 64;

GroupName mailbox_of(const Key& peer) {
  return {"nats." + peer.to_hex(), std::string(daemon_creator)};
}

// A list has one host on each line, after this first one. That tells it from an address.
constexpr std::string_view hosts_heading = "hosts::\n";

std::optional<CertifiedHosts> read_hosts(std::string_view text) {
  if (!text.starts_with(hosts_heading)) return std::nullopt;
  text.remove_prefix(hosts_heading.size());
  CertifiedHosts hosts;
  for (std::size_t end = text.find('\n'); end != std::string_view::npos; end = text.find('\n')) {
    hosts.emplace_back(text.substr(0, end));
    text.remove_prefix(end + 1);
  }
  return hosts;
}

}  // namespace

Discovery::Discovery(Node& node, std::string own_address, CertifiedHosts own_hosts,
                     LongOutage& outage, std::function<void()> changed)
    : node_(node),
      outage_(outage),
      own_address_(std::move(own_address)),
      own_hosts_(std::move(own_hosts)),
      changed_(std::move(changed)),
      retry_(node.get_executor()) {
  join(join_pause_min);
}

void Discovery::join(Duration pause) {
  JoinOptions options;
  options.direct = true;
  node_.async_join(mailbox_of(node_.self().id), options,
                   [this, pause](boost::system::error_code error, Subscription subscription) {
                     if (error == errc::shutting_down) return;
                     if (error) {
                       retry_.expires_after(pause);
                       return retry_.async_wait([this, pause](boost::system::error_code cancelled) {
                         if (!cancelled) join(std::min(pause * 3 / 2, join_pause_max));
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
  std::optional<CertifiedHosts> hosts = read_hosts(address);
  if (!hosts && !address.empty() && !parse_endpoint(address)) return;
  Leaf& leaf = leaves_[message.id.publisher];
  if (message.id.incarnation < leaf.incarnation) return;
  if (message.id.incarnation > leaf.incarnation) leaf.hosts.reset();
  leaf.incarnation = message.id.incarnation;
  if (hosts) {
    if (own_hosts_.empty() && !hosts->empty()) tell_hosts(message.id.publisher);
    leaf.hosts = std::move(hosts);
    return;
  }
  if (!message.headers.empty()) tell(message.id.publisher, false);
  if (std::exchange(leaf.address, address) != address) changed_();
}

void Discovery::tick(MonoTime now) {
  if (!is_ready() || now < next_review_) return;
  next_review_ = now + review_interval;
  node_.async_status([this, now](boost::system::error_code error, const NodeStatus& status) {
    if (error) return;
    outage_.observe(status.missing_neighbors != 0, now);
    review(status.leaves, now);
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
  if (!own_hosts_.empty() && !own_address_.empty()) tell_hosts(peer);
}

void Discovery::tell_hosts(const Key& peer) {
  std::string text(hosts_heading);
  for (const std::string& host : own_hosts_) text += host + '\n';
  node_.async_publish(mailbox_of(peer), Payload(text), PublishOptions(),
                      [](boost::system::error_code, const PublishResult&) {});
}

void Discovery::set_hosts(CertifiedHosts hosts) {
  if (hosts == own_hosts_) return;
  own_hosts_ = std::move(hosts);
  for (const auto& [peer, leaf] : leaves_)
    if (leaf.address) tell_hosts(peer);
}

std::map<std::string, CertifiedHosts> Discovery::certified_leaves() const {
  std::map<std::string, CertifiedHosts> all;
  for (const auto& [peer, leaf] : leaves_)
    if (leaf.hosts && leaf.address && !leaf.address->empty()) all[*leaf.address] = *leaf.hosts;
  return all;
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
