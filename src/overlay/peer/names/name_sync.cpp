#include "overlay/peer/names/name_sync.hpp"

#include <algorithm>
#include <utility>

#include "overlay/durable/calls.hpp"

namespace canopy::peer {
namespace {

durable::Call sync_call() { return durable::make_call(durable::Call::SYNC_NAMES, {}); }

}  // namespace

Absentees absentees_of(const calls::Census& census) {
  Absentees absentees;
  for (const auto& [id, entry] : census.entries) {
    const auto& absent = entry.answer.names().absent_peers();
    absentees.names.insert(absent.begin(), absent.end());
  }
  for (const auto& [id, entry] : census.entries) {
    if (entry.answer.has_names()) {
      absentees.names.erase(entry.peer.name);
    } else if (!is_transient(entry.peer)) {
      absentees.names.insert(entry.peer.name);
      absentees.includes_silent = true;
    }
  }
  if (census.truncated) absentees.names.insert("(the peers beyond the first 8,192)");
  return absentees;
}

NameSync::NameSync(const node::OperationContext& node, delivery::Parts& interest,
                   durable::Parts& calls, std::function<void()> on_current)
    : node_(node),
      interest_(interest),
      records_(interest.names()),
      calls_(calls),
      on_current_(std::move(on_current)),
      expected_(node.peer.pastry(), node.peers) {
  calls_.serve_names = [this](const PeerDescriptor&, durable::Call&& call,
                              const durable::OnAnswer& done) { serve(call, done); };
}

void NameSync::restore(bool is_intact) {
  for (const std::string& name : records_.sync_state().expected_peers()) expected_.add(name);
  is_current_ = is_intact && records_.sync_state().is_current();
  if (is_current_) on_current_();
  if (is_intact) return;
  save();
  records_.save_all();
}

void NameSync::after_input() {
  if (node_.state < NodeState::active || stage_ == Stage::gone) return;
  // A peer that is not current must go on waiting for those that may know more.
  using enum ExpectedPeers::Goodbyes;
  if (expected_.follow_leaves(is_current_ ? count : ignore)) save();
  if (is_current_ || rounds_ != 0 || !interest_.is_loaded()) return;
  catch_up();
}

void NameSync::depart() {
  stage_ = Stage::departing;
  save();
}

void NameSync::save() {
  const bool is_expected =
      stage_ == Stage::serving && !is_transient(node_.peers[node_.peer.pastry().self()]);
  interest::pb::SyncState state;
  state.mutable_expected_peers()->Add(expected_.all().begin(), expected_.all().end());
  // No change can succeed without the last peer to stop.
  state.set_is_current(is_current_ && (is_expected || expected_.all().empty()));
  if (state.SerializeAsString() == records_.sync_state().SerializeAsString()) return;
  records_.save_sync_state(std::move(state));
  node_.host.sync_names([](bool) {});
}

// --- Calls ---

void NameSync::ask_all(durable::Call call, std::function<void(calls::Census&&)> done) {
  call.set_kind(durable::Call::SYNC_NAMES);
  calls::take_census(calls_.transport, {node_.peers[node_.peer.pastry().self()]}, std::move(call),
                     std::move(done));
}

void NameSync::serve(const durable::Call& call, const durable::OnAnswer& done) {
  durable::Answer answer;
  durable::NameStatus& status = *answer.mutable_names();
  interest::pb::Names given;
  interest::pb::Names own;
  if (durable::parse(call.records(), given)) records_.take(given);
  for (const interest::pb::NameRecord& entry : given.records())
    records_.add_record({entry.hash(), entry.id()}, own);
  if (std::string bytes = own.SerializeAsString(); bytes != call.records())
    status.set_other_records(std::move(bytes));
  if (!call.forgotten_peer().empty()) status.set_has_forgotten(forget(call.forgotten_peer()));
  status.set_digest(digest());
  status.set_is_current(is_current_);
  for (const std::string& name : expected_.absent()) status.add_absent_peers(name);
  status.set_founders_needed(static_cast<std::uint32_t>(node_.host.founders_needed()));
  status.set_stores_logs(calls_.server.has_storage());
  const pastry::Pastry& ring = node_.peer.pastry();
  for (const pastry::Leaf& leaf : ring.leaf_set().all())
    calls::add_leaf(*answer.mutable_listing(), node_.peers[leaf.peer]);
  for (const pastry::Leaf& leaf : ring.lasting_leaves().all())
    if (!ring.leaf_set().contains(leaf.peer))
      calls::add_leaf(*answer.mutable_listing(), node_.peers[leaf.peer]);
  if (given.records().empty()) return done(std::move(answer));
  node_.host.sync_names([answer = std::move(answer), done](bool is_saved) {
    durable::Answer result = answer;
    result.mutable_names()->set_cannot_save(!is_saved);
    done(std::move(result));
  });
}

bool NameSync::forget(const std::string& name) {
  const bool was_missed = node_.host.forget_peer(name);
  if (!expected_.forget(name)) return was_missed;
  save();
  if (!is_current_) check_whole_ring();
  return true;
}

void NameSync::forget_everywhere(const std::string& name, const std::function<void(bool)>& done) {
  durable::Call call;
  call.set_forgotten_peer(name);
  ask_all(std::move(call), [done](const calls::Census& census) {
    done(std::ranges::any_of(census.entries, [](const auto& entry) {
      return entry.second.answer.names().has_forgotten();
    }));
  });
}

// --- Becoming current ---

void NameSync::catch_up() {
  if (is_current_ || node_.is_stopping()) return;
  ++rounds_;
  const Duration heartbeat = node_.scribe().config().heartbeat_interval;
  const pastry::LeafSet& leaves = node_.peer.pastry().leaf_set();
  for (const pastry::Leaf& leaf : leaves.all()) {
    const PeerDescriptor& peer = node_.peers[leaf.peer];
    calls_.transport.call(peer, sync_call(), 4 * heartbeat, [this, peer](const auto& answer) {
      if (answer.has_names()) on_leaf_status(peer, answer.names());
    });
  }
  // One peer checks for all, and the others then learn from their leaves.
  if (leaves.empty() || (rounds_ > 1 && node_.scribe().is_root(interest::table_group_id())))
    check_whole_ring();
  if (rounds_ == quick_rounds + 2)
    node_.host.warn(
        "publishes and joins wait until this peer meets one that knows the latest changes of "
        "groups. `canopy doctor` names the missing peers");
  node_.host.after(heartbeat / (is_catching_up() ? 10 : 2), [this] { catch_up(); });
}

void NameSync::on_leaf_status(const PeerDescriptor& leaf, const durable::NameStatus& status) {
  if (is_current_) return;
  if (status.digest() != digest()) return records_.compare_with(node_.host.peers().intern(leaf));
  if (!status.is_current()) return;
  // The leaf knows who has left or failed while this peer was away.
  for (const std::string& name : expected_.absent()) expected_.forget(name);
  for (const std::string& name : status.absent_peers()) expected_.add(name);
  become_current();
}

void NameSync::check_whole_ring() {
  // Without that majority, a peer that has stored nothing could take itself for the whole cluster.
  if (is_checking_ring_ || !node_.host.ring_standing().has_met_majority) return;
  is_checking_ring_ = true;
  ask_all({}, [this](const calls::Census& census) {
    is_checking_ring_ = false;
    const bool all_agree = std::ranges::all_of(census.entries, [this](const auto& entry) {
      const durable::Answer& answer = entry.second.answer;
      return !answer.has_names() || answer.names().digest() == digest();
    });
    if (all_agree && absentees_of(census).names.empty()) become_current();
  });
}

void NameSync::become_current() {
  is_current_ = true;
  save();
  on_current_();
}

}  // namespace canopy::peer
