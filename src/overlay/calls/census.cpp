#include "overlay/calls/census.hpp"

#include "base/fifo.hpp"
#include "base/text.hpp"

namespace canopy::calls {

namespace {

// Most calls need a new link. With more at once, waiting for a dial would use up their time.
constexpr std::size_t unanswered_calls_max = 128;

std::optional<PeerDescriptor> descriptor_of(const durable::Listing::Leaf& leaf) {
  const std::optional<Id> id = durable::id_in(leaf.id());
  if (!id || !is_valid_name(leaf.name())) return std::nullopt;
  PeerDescriptor peer{
      *id,        leaf.incarnation(), leaf.name(), {}, static_cast<std::uint8_t>(leaf.roles()),
      leaf.zone()};
  for (const durable::Listing::Address& address : leaf.addresses())
    peer.addresses.push_back({address.host(), static_cast<std::uint16_t>(address.port())});
  return peer;
}

// One call of take_census(). The unanswered calls keep it alive.
struct CensusRun : std::enable_shared_from_this<CensusRun> {
  CensusRun(Transport& carrier, Call question, std::function<void(Census&&)> then,
            Duration time_max)
      : transport(carrier), call(std::move(question)), done(std::move(then)), timeout(time_max) {}

  void ask(const PeerDescriptor& peer) {
    if (census.entries.contains(peer.id)) return;
    if (census.entries.size() == census_peers_max) {
      census.truncated = true;
      return;
    }
    census.entries[peer.id].peer = peer;
    unasked.push(peer.id);
    ask_next();
  }

  void ask_next() {
    while (!unasked.empty() && unanswered < unanswered_calls_max) {
      const Id id = unasked.pop();
      const PeerDescriptor& peer = census.entries.at(id).peer;
      transport.call(peer, call, timeout,
                     std::bind_front(&CensusRun::answered, shared_from_this(), peer.id));
      ++unanswered;
    }
  }

  void answered(const Id& peer, Answer&& answer) {
    for (const durable::Listing::Leaf& leaf : answer.listing().leaves())
      if (const auto next = descriptor_of(leaf)) ask(*next);
    census.entries.at(peer).answer = std::move(answer);
    --unanswered;
    ask_next();
    if (unanswered == 0) done(std::move(census));
  }

  Transport& transport;
  const Call call;
  const std::function<void(Census&&)> done;
  const Duration timeout;
  Census census;
  Fifo<Id> unasked;
  std::size_t unanswered = 0;
};

}  // namespace

void add_leaf(durable::Listing& listing, const PeerDescriptor& leaf) {
  durable::Listing::Leaf& added = *listing.add_leaves();
  added.set_id(durable::id_field(leaf.id));
  added.set_incarnation(leaf.incarnation);
  added.set_name(leaf.name);
  added.set_roles(leaf.roles);
  added.set_zone(leaf.zone);
  for (const Endpoint& endpoint : leaf.addresses) {
    durable::Listing::Address& address = *added.add_addresses();
    address.set_host(endpoint.host);
    address.set_port(endpoint.port);
  }
}

void take_census(Transport& transport, const std::vector<PeerDescriptor>& first, Call call,
                 std::function<void(Census&&)> done, Duration timeout) {
  const auto run =
      std::make_shared<CensusRun>(transport, std::move(call), std::move(done), timeout);
  for (const PeerDescriptor& peer : first) run->ask(peer);
}

}  // namespace canopy::calls
