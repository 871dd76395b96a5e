#include "node/bootstrap/bootstrap.hpp"

#include <memory>
#include <utility>

#include "base/options/option_value.hpp"
#include "io/entropy.hpp"
#include "io/log.hpp"
#include "overlay/pastry/self_tuning.hpp"

namespace canopy::node {
namespace {

LifeCycle::Config life_cycle_config(const NodeOptions& options, const pastry::Config& ring) {
  LifeCycle::Config config;
  config.gone.detection_time =
      2 * (ring.heartbeat_interval + (ring.probe_retries + 1) * ring.probe_timeout);
  config.seeds.dials_max = 16;
  if (options.profile == Profile::wan) {
    config.patience = std::chrono::seconds(15);
    config.survey_time = std::chrono::seconds(3);
  } else {
    config.seeds.pause_max = std::chrono::seconds(2);
    config.lonely_pause = std::chrono::seconds(1);
  }
  return config;
}

}  // namespace

Bootstrap::Bootstrap(const Parts& parts, Random random, ClusterRecord::Keep save_cluster,
                     PeerRecord::Keep save_peers)
    : options_(parts.options),
      peers_(parts.peers),
      timers_(parts.timers),
      links_(parts.links),
      pastry_(parts.pastry),
      host_(parts.host),
      seed_accepted_(parts.seed_accepted),
      save_cluster_(std::move(save_cluster)),
      left_cluster_(Uuid::parse(options_.leave_cluster)),
      life_({options_.name, options_.join, options_.found, !options_.data_directory.empty(),
             !links_.self().cluster.is_nil()},
            life_cycle_config(options_, pastry_.config()), random, *this),
      resolver_(parts.loop, parts.timers, options_.join, life_),
      cluster_record_(options_.name, parts.timers, save_cluster_),
      peer_record_(options_.name, parts.timers, std::move(save_peers), [this] {
        standing();
        return nearest_peers();
      }) {
  wire::Hello hello = links_.self();
  hello.seed_list = life_.seed_list();
  links_.set_self(std::move(hello));
}

void Bootstrap::remember(const KnownPeers& peers) {
  has_met_peers_ |= !peers.empty();
  remembered_ = peers;
  awaits_remembered_until_ = net::mono_now() + std::chrono::hours(1);
  life_.remember(addresses_of(peers));
  peer_record_.restore(peers);
}

void Bootstrap::start() {
  resolver_.start([this] { life_.start(net::mono_now()); });
}

void Bootstrap::activated() {
  life_.activated(net::mono_now());
  life_.gone().arrived(self(), net::mono_now());
  peer_record_.start();
}

void Bootstrap::stop() {
  resolver_.stop();
  life_.stop();
  peer_record_.stop();
  if (pastry_.active()) peer_record_.look_now();
}

void Bootstrap::wake_at(MonoTime deadline) {
  timers_.cancel(timer_);
  if (deadline != never) timer_ = timers_.at(deadline, [this] { life_.tick(net::mono_now()); });
}

void Bootstrap::info(const std::string& text) { log::info("{}: {}", options_.name, text); }
void Bootstrap::warn(const std::string& text) { log::warn("{}: {}", options_.name, text); }

std::optional<wire::HelloReject> Bootstrap::screen(const wire::Hello& hello) {
  if (hello.cluster.is_nil()) {
    const auto reject = wire::check_compatible(links_.self(), hello);
    if (reject && reject->code == wire::RejectCode::not_member)
      life_.caller_joining(hello.candidates, net::mono_now());
  }
  return screen(hello, [&] { return life_.caller_offers(hello, net::mono_now()); });
}

// The links themselves refuse incompatible peers, and those of another cluster than this node's.
std::optional<wire::HelloReject> Bootstrap::screen(const wire::Hello& hello,
                                                   const std::function<bool()>& adopt) {
  if (hello.cluster.is_nil() || hello.cluster == links_.self().cluster) return std::nullopt;
  if (hello.cluster == left_cluster_)
    return wire::HelloReject{wire::RejectCode::wrong_cluster,
                             fmt::format("{} has left the cluster {} of {} (--leave-cluster)",
                                         options_.name, options_.leave_cluster, hello.peer.name)};
  wire::Hello as_member = links_.self();
  as_member.cluster = hello.cluster;
  if (wire::check_compatible(as_member, hello) || adopt() || !links_.self().cluster.is_nil())
    return std::nullopt;
  return wire::HelloReject{wire::RejectCode::not_member,
                           options_.name + " is waiting for its seeds: try again later",
                           options_.name, links_.self().candidates};
}

void Bootstrap::connected(PeerRef peer, const wire::Hello& hello) {
  has_met_peers_ = true;
  life_.gone().set_stores(hello.peer.id, hello.has_private_store);
  life_.linked(peer, !hello.cluster.is_nil(), net::mono_now());
  if (!hello.cluster.is_nil()) pastry_.met(peer);
}

void Bootstrap::dial_seed(const std::string& seed) {
  struct Answer {
    wire::Candidates candidates;
    bool declined = false;
  };
  const auto answer = std::make_shared<Answer>();
  net::AddressDial dial;
  dial.refused = [answer](const wire::HelloReject& reject) {
    answer->candidates = reject.candidates;
  };
  dial.screen = [this, seed, answer](const wire::Hello& hello) {
    auto reject =
        screen(hello, [&] { return life_.seed_offers(seed, hello.cluster, net::mono_now()); });
    answer->declined = reject && reject->code == wire::RejectCode::not_member;
    if (!reject && !wire::check_compatible(links_.self(), hello)) seed_accepted_(hello);
    return reject;
  };
  dial.done = [this, seed, answer](boost::system::error_code error, PeerRef peer,
                                   std::string_view text) {
    if (!error)
      life_.seed_answered(seed, peer, net::mono_now());
    else if (!answer->candidates.empty())
      life_.seed_joining(seed, answer->candidates, net::mono_now());
    else if (!answer->declined)
      life_.seed_failed(seed, error, text, net::mono_now());
    host_.after_input();
  };
  const auto known = std::ranges::find(remembered_, seed, &KnownPeer::address);
  if (known != remembered_.end() && life_.is_remembered(seed)) dial.callee = known->name;
  links_.dial_address({*parse_endpoint(seed)}, std::move(dial));
}

void Bootstrap::announce(wire::Candidates candidates) {
  wire::Hello hello = links_.self();
  hello.candidates = std::move(candidates);
  links_.set_self(std::move(hello));
}

// A founder without seeds or data gets the same UUID whenever it is started with the same command.
Uuid Bootstrap::new_cluster_uuid() const {
  std::vector<std::string> origin = options_.join;
  if (origin.empty()) {
    if (!options_.data_directory.empty())
      return Uuid::from_random_bits(system_entropy(), system_entropy());
    origin = {options_.name, format_endpoint(self().addresses.front())};
  }
  if (left_cluster_) origin.push_back(left_cluster_->to_string());
  return derive_cluster_uuid(options_.cluster, origin);
}

void Bootstrap::found_cluster() {
  const Uuid cluster = new_cluster_uuid();
  founded_ = true;
  log::info("{}: created the cluster {} ({})", options_.name, options_.cluster,
            cluster.to_string());
  set_cluster(cluster);  // before the write, so that no other peer is elected meanwhile
  save_cluster_(cluster, [this](boost::system::error_code error) {
    if (error)
      return give_up(error, fmt::format("cannot save the new cluster's UUID: {}", error.message()));
    if (life_.phase() != LifeCycle::Phase::stopped) resume_alone();
  });
}

void Bootstrap::resume_alone() {
  pastry_.found();
  host_.after_input();
}

void Bootstrap::set_cluster(const Uuid& cluster) {
  wire::Hello hello = links_.self();
  hello.cluster = cluster;
  hello.candidates.clear();
  links_.set_self(std::move(hello));
}

void Bootstrap::adopt_cluster(const Uuid& cluster) {
  founded_ = false;
  set_cluster(cluster);
  log::info("{}: joining the cluster {} ({})", options_.name, options_.cluster,
            cluster.to_string());
  cluster_record_.store(cluster);
}

void Bootstrap::join_by(PeerRef contact) {
  if (pastry_.active()) {
    pastry_.meet(contact);
  } else if (std::exchange(join_begun_, true)) {
    pastry_.add_contact(contact);
  } else {
    pastry_.join({contact});
  }
}

double Bootstrap::ring_size() const {
  return pastry::estimated_nodes(pastry_.leaf_set(), self().id);
}

bool Bootstrap::shares_ring_with(PeerRef peer) const {
  const pastry::LeafSet& leaves = pastry_.leaf_set();
  return leaves.contains(peer) || (leaves.full() && !leaves.would_take(peers_.id(peer)));
}

void Bootstrap::end_wait_if_ring_is_back() {
  if (std::ssize(pastry_.lasting_leaves()) >=
      std::ranges::count(remembered_, true, &KnownPeer::holds_copies))
    awaits_remembered_until_ = MonoTime::min();
}

std::set<std::string> Bootstrap::missing_names() {
  const MonoTime now = net::mono_now();
  std::set<std::string> missing;
  for (const GonePeer& gone : life_.gone().list(now))
    if (is_vacancy(gone)) missing.insert(gone.peer.name);
  end_wait_if_ring_is_back();
  for (const KnownPeer& peer : remembered_)
    if (peer.holds_copies && now < awaits_remembered_until_) missing.insert(peer.name);
  for (const pastry::Leaf& leaf : pastry_.lasting_leaves().all())
    missing.erase(peers_[leaf.peer].name);
  return missing;
}

scribe::RingStanding Bootstrap::standing() {
  std::set<std::string> silent = missing_names();
  scribe::RingStanding standing{silent.size(), pastry_.lasting_leaves().size()};
  for (const GonePeer& gone : life_.gone().list(net::mono_now()))
    if (gone.ended) silent.erase(gone.peer.name);
  Id lowest = self().id;
  for (const pastry::Leaf& leaf : pastry_.lasting_leaves().all())
    lowest = std::min(lowest, leaf.id);
  standing.silent = silent.size();
  standing.lacks_lowest_id = std::ranges::any_of(
      silent, [&](const std::string& name) { return Id::hash_of(name) < lowest; });
  if (!has_met_majority_ && pastry_.active()) has_met_majority_ = meets_majority(standing);
  standing.has_met_majority = has_met_majority_;
  const bool is_stale = pastry_.active() && standing.rights_may_be_stale();
  stale_since_ = is_stale ? std::min(stale_since_, net::mono_now()) : never;
  return standing;
}

Duration Bootstrap::stale_for() const {
  return stale_since_ == never ? Duration::zero() : net::mono_now() - stale_since_;
}

// Either the seeds or the former neighbours will do, because the others may have been replaced.
bool Bootstrap::meets_majority(const scribe::RingStanding& standing) {
  std::vector<std::string> in_ring;
  for (const pastry::Leaf& leaf : pastry_.lasting_leaves().all())
    for (const Endpoint& address : peers_[leaf.peer].addresses)
      in_ring.push_back(format_endpoint(address));
  // A founder is a majority of its seeds by itself, which says nothing while it awaits others.
  const bool awaits_first = standing.present == 0 && standing.missing != 0;
  if (life_.has_met_seed_majority(in_ring) && !awaits_first) return true;
  // A node that was alone when it stopped has only its earlier neighbours to go by.
  const bool was_alone = std::ranges::none_of(remembered_, &KnownPeer::holds_copies);
  const auto absent = std::ranges::count_if(remembered_, [&](const KnownPeer& peer) {
    return (peer.holds_copies || was_alone) && std::ranges::count(in_ring, peer.address) == 0;
  });
  return !remembered_.empty() && std::cmp_less_equal(absent, standing.present);
}

bool Bootstrap::forget(const std::string& name) {
  const MonoTime now = net::mono_now();
  const bool is_unmet = !has_met_majority_ && !pastry_.leaf_set().find(Id::hash_of(name)) &&
                        std::ranges::count(remembered_, name, &KnownPeer::name) != 0;
  const bool is_awaited = is_unmet || missing_names().contains(name);
  bool had_failed = false;
  for (const GonePeer& gone : life_.gone().list(now))
    if (gone.peer.name == name) had_failed = life_.gone().forget(gone.peer.id, now);
  if (!is_awaited) return had_failed;
  for (KnownPeer& peer : remembered_)
    if (peer.name == name) peer.holds_copies = false;
  // The operator has declared that the remaining peers are the cluster.
  if (!standing().is_minority()) has_met_majority_ = true;
  return true;
}

// Transient peers are unlikely to be there after a restart.
KnownPeers Bootstrap::nearest_peers() const {
  const bool lasting = !pastry_.lasting_leaves().empty();
  const pastry::LeafSet& leaves = lasting ? pastry_.lasting_leaves() : pastry_.leaf_set();
  KnownPeers nearest;
  for (std::size_t i = 0; i < leaves.side_size(); ++i)
    for (const PeerRef peer : {leaves.larger(i).peer, leaves.smaller(i).peer})
      if (const auto& of_peer = peers_[peer].addresses; !of_peer.empty())
        nearest.push_back({format_endpoint(of_peer.front()), {}, peers_[peer].name, lasting});
  return nearest;
}

}  // namespace canopy::node
