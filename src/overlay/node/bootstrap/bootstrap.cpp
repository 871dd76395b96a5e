#include "overlay/node/bootstrap/bootstrap.hpp"

#include <memory>
#include <utility>

#include "base/options/option_value.hpp"
#include "io/entropy.hpp"
#include "io/log.hpp"
#include "overlay/pastry/self_tuning.hpp"

namespace canopy::node {
namespace {

Arrival::Config arrival_config(const NodeOptions& options) {
  Arrival::Config config;
  config.seeds.dials_max = 16;
  if (options.profile == Profile::wan) {
    config.patience = std::chrono::seconds(15);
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
      links_(parts.links),
      pastry_(parts.pastry),
      host_(parts.host),
      save_cluster_(std::move(save_cluster)),
      left_cluster_(Uuid::parse(options_.leave_cluster)),
      arrival_({!options_.join.empty(), options_.found, !links_.self().cluster.is_nil()},
               options_.name, options_.join, arrival_config(options_), parts.timers, random, *this),
      resolver_(parts.loop, parts.timers, options_.join, arrival_),
      cluster_record_(options_.name, parts.timers, save_cluster_),
      peer_record_(options_.name, parts.timers, std::move(save_peers),
                   [this] { return nearest_addresses(); }) {}

void Bootstrap::remember(const KnownPeers& peers) {
  has_met_peers_ |= !peers.empty();
  arrival_.remember(addresses_of(peers));
  peer_record_.restore(peers);
}

void Bootstrap::start() {
  resolver_.start([this] { arrival_.start(); });
}

void Bootstrap::activated() {
  arrival_.activated();
  peer_record_.start();
}

void Bootstrap::stop() {
  stopped_ = true;
  resolver_.stop();
  arrival_.stop();
  peer_record_.stop();
  if (pastry_.active()) peer_record_.look_now();
}

std::optional<wire::HelloReject> Bootstrap::screen(const wire::Hello& hello) {
  if (!hello.cluster.is_nil() && hello.cluster == left_cluster_)
    return wire::HelloReject{wire::RejectCode::wrong_cluster,
                             fmt::format("{} has left the cluster {} of {} (--leave-cluster)",
                                         options_.name, options_.leave_cluster, hello.peer.name)};
  if (hello.cluster.is_nil()) {
    const auto reject = wire::check_compatible(links_.self(), hello);
    if (reject && reject->code == wire::RejectCode::not_member)
      arrival_.caller_joining(hello.candidates);
  } else if (provisional_ && hello.cluster != links_.self().cluster) {
    wire::Hello as_member = links_.self();
    as_member.cluster = hello.cluster;
    if (!wire::check_compatible(as_member, hello)) join_cluster(hello.cluster);
  }
  return std::nullopt;
}

void Bootstrap::connected(PeerRef peer, const wire::Hello& hello) {
  has_met_peers_ = true;
  const bool was_provisional = std::exchange(provisional_, false);
  if (hello.cluster.is_nil()) return;
  if (links_.self().cluster.is_nil()) join_cluster(hello.cluster);
  if (was_provisional) pastry_.meet(peer);
  arrival_.member_met(peer);
  pastry_.met(peer);
}

void Bootstrap::dial_seed(const std::string& seed) {
  const auto candidates = std::make_shared<wire::Candidates>();
  const auto done = [this, seed, candidates](boost::system::error_code error, PeerRef peer,
                                             std::string_view text) {
    if (!error)
      arrival_.seed_answered(seed, peer);
    else if (!candidates->empty())
      arrival_.seed_joining(seed, *candidates);
    else
      arrival_.seed_failed(seed, error, text);
    host_.after_input();
  };
  links_.dial_address(
      {*parse_endpoint(seed)},
      {done, [candidates](const wire::HelloReject& reject) { *candidates = reject.candidates; }});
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
  provisional_ = options_.data_directory.empty() && !arrival_.has_other_seeds();
  log::info("{}: created the cluster {} ({})", options_.name, options_.cluster,
            cluster.to_string());
  set_cluster(cluster);  // before the write, so that no other peer is elected meanwhile
  save_cluster_(cluster, [this](boost::system::error_code error) {
    if (error)
      return give_up(error, fmt::format("cannot save the new cluster's UUID: {}", error.message()));
    if (!stopped_) resume_alone();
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
  arrival_.became_member();
}

void Bootstrap::join_cluster(const Uuid& cluster) {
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

std::vector<std::string> Bootstrap::nearest_addresses() const {
  const pastry::LeafSet& leaves = pastry_.leaf_set();
  std::vector<std::string> addresses;
  for (std::size_t i = 0; i < leaves.side_size(); ++i)
    for (const PeerRef peer : {leaves.larger(i).peer, leaves.smaller(i).peer})
      if (const auto& of_peer = peers_[peer].addresses; !of_peer.empty())
        addresses.push_back(format_endpoint(of_peer.front()));
  return addresses;
}

}  // namespace canopy::node
