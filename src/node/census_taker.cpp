#include "node/census_taker.hpp"

#include "io/process_usage.hpp"
#include "node/bootstrap/gone_peers.hpp"
#include "node/census_lists.hpp"
#include "node/start_operation.hpp"

namespace canopy::node {
namespace {

constexpr std::size_t concurrent_censuses_max = 16;

bool may_hide_something(const GonePeer& gone) {
  return is_vacancy(gone) || (gone.reason == GonePeer::Reason::failed && gone.stores);
}

}  // namespace

CensusTaker::CensusTaker(const OperationContext& node, durable::Parts& peer, const GonePeers& gone)
    : node_(node), peer_(peer), gone_(gone) {
  peer.answer_census = [this](const PeerDescriptor& from, durable::Call&& call,
                              const durable::OnAnswer& done) {
    const auto with_leaves = [this, done](durable::Answer&& answer) {
      for (const PeerDescriptor& leaf : leaves()) calls::add_leaf(*answer.mutable_listing(), leaf);
      done(std::move(answer));
    };
    if (call.kind() == durable::Call::REPORT_PEER) return with_leaves(describe_process());
    if (call.kind() == durable::Call::REPORT_TRAFFIC) {
      durable::Answer answer;
      const errc error =
          answer_traffic(call.traffic(), *answer.mutable_listing()->mutable_traffic());
      answer.set_error(static_cast<std::uint32_t>(error));
      // The later rounds go to the peers that have answered the first.
      return call.traffic().count_for_ms() != 0 ? with_leaves(std::move(answer))
                                                : done(std::move(answer));
    }
    if (call.kind() == durable::Call::REPORT_SUBSCRIBERS) {
      durable::Answer answer;
      answer_subscribers(call.subscribers(), *answer.mutable_listing());
      return with_leaves(std::move(answer));
    }
    peer_.inventory.list(from, call, with_leaves);
  };
}

std::vector<PeerDescriptor> CensusTaker::leaves() const {
  std::vector<PeerDescriptor> all;
  for (const pastry::Leaf& leaf : node_.peer.pastry().leaf_set().all())
    all.push_back(node_.peers[leaf.peer]);
  return all;
}

durable::Answer CensusTaker::describe_process() const {
  constexpr std::chrono::milliseconds millisecond(1);
  const ProcessUsage usage = process_usage();
  durable::Answer answer;
  durable::Listing::Process& process = *answer.mutable_listing()->mutable_process();
  process.set_version(CANOPY_VERSION);
  process.set_uptime_ms(static_cast<std::uint64_t>((net::mono_now() - started_at_) / millisecond));
  process.set_cpu_ms(usage.cpu_ms);
  process.set_memory_bytes(usage.memory_bytes);
  process.set_open_files(usage.open_files);
  process.set_gateway_url(gateway_url_);
  return answer;
}

template <class List, class Combine>
// NOLINTNEXTLINE(performance-unnecessary-value-param): it is moved in a dependent call
void CensusTaker::take(durable::Call call, const std::shared_ptr<Operation<List>>& done,
                       Combine combine) {
  if (running_ == concurrent_censuses_max) return done->fail(errc::busy);
  ++running_;
  ask_all(std::move(call), [this, done, combine](const calls::Census& census) {
    --running_;
    done->complete({}, combine(census));
  });
}

void CensusTaker::ask_all(durable::Call call, std::function<void(const calls::Census&)> done,
                          Duration timeout) {
  std::vector<PeerDescriptor> first = leaves();
  first.push_back(node_.peers[peer_.host.self]);
  const auto add_lost = [this, done = std::move(done)](calls::Census&& census) {
    for (const GonePeer& gone : gone_.list(net::mono_now()))
      if (may_hide_something(gone) && !census.entries.contains(gone.peer.id))
        census.lost.push_back(gone.peer.name);
    done(census);
  };
  calls::take_census(peer_.transport, first, std::move(call), add_lost, timeout);
  node_.after_input();
}

void CensusTaker::list_groups(const GroupListOptions& options,
                              const std::shared_ptr<Operation<GroupList>>& done) {
  if (node_.refuse(done, nullptr)) return;
  const wire::ProofRef proof = node_.scribe().access_control().prove(
      durable::listing_id(), wire::Right::join, token_key(options.token));
  durable::Call call = durable::make_call(durable::Call::LIST_GROUPS, {}, proof);
  durable::ListRequest& request = *call.mutable_list();
  request.set_prefix(options.prefix);
  if (options.after) request.set_after(durable::id_field(to_id(*options.after)));
  request.set_as_peer(options.as_peer);
  request.set_as_operator(options.as_operator);
  request.set_joined(options.joined);
  take(std::move(call), done, to_group_list);
}

void CensusTaker::list_peers(const std::shared_ptr<Operation<PeerList>>& done) {
  if (node_.refuse(done, nullptr)) return;
  take(durable::make_call(durable::Call::REPORT_PEER, {}), done, to_peer_list);
}

void perform(Overlay& overlay, const GroupListOptions& options,
             const std::shared_ptr<Operation<GroupList>>& done) {
  overlay.census().list_groups(options, done);
}

void perform(Overlay& overlay, const detail::PeerListQuery& /*query*/,
             const std::shared_ptr<Operation<PeerList>>& done) {
  overlay.census().list_peers(done);
}

}  // namespace canopy::node

namespace canopy::detail {
template void NodeRef::run(GroupListOptions, Completion<GroupList>) const;
template void NodeRef::run(PeerListQuery, Completion<PeerList>) const;
}  // namespace canopy::detail
