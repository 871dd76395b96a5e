#include "overlay/peer/catalogs/catalog_replicas.hpp"

#include "base/boot_mark.hpp"
#include "base/find.hpp"
#include "overlay/durable/calls.hpp"
#include "overlay/peer/common/values.hpp"
#include "overlay/scribe/common/access.hpp"

namespace canopy::peer {
namespace {

constexpr Duration catalog_read_timeout = std::chrono::seconds(1);
constexpr Duration catalog_write_timeout = std::chrono::seconds(3);
constexpr Duration own_disk_timeout = std::chrono::seconds(40);
// A neighbour is not asked again for this long. A later catalog reaches the root by its publisher.
constexpr Duration answer_lifetime = std::chrono::seconds(10);
// How long a restarted peer waits for all of its neighbours, and for a majority.
constexpr Duration wait_for_all = std::chrono::seconds(4);
constexpr Duration wait_for_majority = std::chrono::minutes(5);
constexpr Duration placement_interval = std::chrono::seconds(2);
constexpr Duration validation_interval = std::chrono::hours(1);
constexpr std::size_t catalog_calls_max = 4096;
constexpr std::size_t catalog_lookups_max = 256;

// Returns a function that must be called `count` times, and then reports the worst result.
std::function<void(Certainty)> after_all(std::size_t count, std::function<void(Certainty)> done) {
  struct Tally {
    std::size_t left;
    Certainty worst;
  };
  const auto tally = std::make_shared<Tally>(Tally{count, Certainty::complete});
  return [tally, done = std::move(done)](Certainty certainty) {
    tally->worst = std::max(tally->worst, certainty);
    --tally->left;
    if (tally->left == 0) done(tally->worst);
  };
}

// For a result and its timeout: only the first call of the returned function runs `task`.
std::function<void()> first_call_of(std::function<void()> task) {
  return [pending = std::make_shared<std::function<void()>>(std::move(task))] {
    const auto first = std::exchange(*pending, nullptr);
    if (first) first();
  };
}

Certainty certainty_in(const durable::Answer& answer) {
  // Only a timeout leaves a doubt. Other errors are refusals.
  if (durable::error_of(answer) == errc::timed_out) return Certainty::doubtful;
  return static_cast<Certainty>(
      std::min(answer.catalog().certainty(), static_cast<std::uint32_t>(Certainty::doubtful)));
}

}  // namespace

void CatalogReplicas::open(std::vector<CatalogCopy> stored, CatalogStore::Write write,
                           std::function<std::size_t()> count_missing) {
  store_.open(std::move(stored), std::move(write));
  count_missing_ = std::move(count_missing);
  schedule_review();
}

void CatalogReplicas::returned() {
  returned_at_ = env_.now();
  schedule_review();
}

// --- This peer's clients ---

void CatalogReplicas::published(const wire::GroupName& name, const std::string& token,
                                const wire::Multicast& message, Task done) {
  const Task finish = first_call_of(std::move(done));
  env_.after(own_disk_timeout, finish);
  look_up(name, [=, this](const wire::GroupState* group) {
    if (group == nullptr) return finish();
    // The publish has succeeded, but that proves no right. The root may not have been asked, or may
    // have had no access list yet.
    scribe::AccessControl& access = overlay_.scribe().access_control();
    const auto proof = access.prove(group->group, wire::Right::publish, node::token_key(token));
    if (!access.allows(group->access, wire::Right::publish, group->group, overlay_.pastry().self(),
                       proof))
      return finish();
    keep(*group, message, true);
    const Synced step = after_all(2, [finish](Certainty) { finish(); });
    const Task synced = first_call_of([step] { step(Certainty::complete); });
    env_.after(catalog_write_timeout, synced);
    sync_with_root(*group, {Push::at_once, true, proof}, [synced](Certainty) { synced(); });
    store_.when_written(group->group, [step] { step(Certainty::complete); });
  });
}

void CatalogReplicas::received(const wire::GroupName& name, const wire::Multicast& message) {
  const bool is_checked = overlay_.scribe().access_version(message.group) != 0;
  look_up(name, [=, this](const wire::GroupState* group) {
    if (group != nullptr) keep(*group, message, is_checked);
  });
}

void CatalogReplicas::find(const wire::GroupName& name, const std::string& token,
                           const std::optional<wire::Multicast>& live, bool needs_majority,
                           const Found& done) {
  const Id id = scribe::group_id(name, Id::bits);
  const bool is_live = live && is_catalog(live->body.view());
  // The tree's copy has been checked against the access list, but not one from a route or a log.
  const auto in_tree = overlay_.scribe().kept_last(id);
  const bool is_checked =
      is_live && in_tree && in_tree->id == live->id && overlay_.scribe().access_version(id) != 0;
  const bool trusts_tree = is_live && !needs_majority;
  look_up(name, [=, this](const wire::GroupState* group) {
    if (group == nullptr)
      return done(live, trusts_tree ? Certainty::complete : Certainty::doubtful);
    if (is_live) keep(*group, *live, is_checked);
    const auto finish = [=, this, state = *group](Certainty certainty) {
      certainty = trusts_tree ? Certainty::complete : std::max(certainty, own_certainty());
      if (certainty == Certainty::doubtful && returned_at_ && !has_warned_of_wait_) {
        has_warned_of_wait_ = true;
        env_.warn("file commands are waiting for peers that may have a newer list of transfers");
      }
      if (needs_majority) certainty = require_majority(certainty);
      const CatalogStore::Entry* best = store_.validate(state);
      if (best == nullptr || (live && live->body.view() == best->copy.message().batch()))
        return done(live, certainty);
      const durable::Chunk& message = best->copy.message();
      done(wire::Multicast{.group = id,
                           .id = durable::first_id(message),
                           .body = Buffer::copy_of(message.batch())},
           certainty);
    };
    const auto proof =
        overlay_.scribe().access_control().prove(id, wire::Right::join, node::token_key(token));
    sync_with_root(*group, {Push::no, true, proof}, finish);
  });
}

// Asks the root for the group's definition. `done` gets null if there is no answer, or if the group
// has been deleted. A name that has no group gets a default definition, because a catalog outlasts
// its tree.
void CatalogReplicas::look_up(const wire::GroupName& name,
                              const std::function<void(const wire::GroupState*)>& done) {
  if (state_ != NodeState::active || open_lookups_ == catalog_lookups_max) return done(nullptr);
  ++open_lookups_;
  overlay_.scribe().look(
      name, [=, this](boost::system::error_code error, const wire::GroupState& state) {
        --open_lookups_;
        if (error != errc::no_such_group)
          return done(error || state.name != name ? nullptr : &state);
        const wire::GroupState unused{.group = scribe::group_id(name, Id::bits), .name = name};
        if (error_cause(error) != ErrorCause::deleted) return done(&unused);
        store_.drop(unused.group);
        done(nullptr);
      });
}

// Makes a copy of a live message. `is_checked` says that its publisher's right has been checked
// against the access list.
void CatalogReplicas::keep(const wire::GroupState& group, const wire::Multicast& message,
                           bool is_checked) {
  CatalogCopy copy;
  copy.set_name(group.name.name);
  copy.set_creator(group.name.creator);
  copy.set_life(group.life);
  if (is_checked) copy.set_access_mark(scribe::mark_of(group.access));
  *copy.mutable_message() = durable::to_chunk({.id = message.id, .body = message.body});
  const CatalogStore::Entry* held = store_.find(group.group);
  const auto now = static_cast<std::uint64_t>(env_.wall_now().time_since_epoch().count());
  // The new copy must win a tie with the one that is held, even if this peer's clock is behind.
  copy.mutable_message()->set_time(
      held == nullptr ? now : std::max(now, held->copy.message().time() + 1));
  adopt(group, std::move(copy));
}

void CatalogReplicas::adopt(const wire::GroupState& group, CatalogCopy copy) {
  if (copy.message().batch().size() > overlay_.scribe().config().body_max) return;
  store_.offer(std::move(copy), group);
  schedule_review();
}

// --- Calling ---

// Afterwards, this peer has the better of the two copies, and with a push so has the other.
void CatalogReplicas::sync_with(const PeerDescriptor& other, const wire::GroupState& group,
                                const Terms& terms, const Synced& done) {
  if (open_calls_ == catalog_calls_max) return done(Certainty::doubtful);
  durable::Call call = durable::make_call(durable::Call::SYNC_CATALOG, group.name, terms.proof);
  durable::CatalogSync& sync = *call.mutable_catalog();
  sync.set_relay(terms.relay);
  if (const CatalogStore::Entry* own = store_.validate(group)) {
    sync.set_digest(own->digest);
    if (terms.push == Push::at_once) *sync.mutable_copy() = own->copy;
  }
  const Duration timeout =
      sync.has_copy() || terms.relay ? catalog_write_timeout : catalog_read_timeout;
  ++open_calls_;
  transport_.call(other, std::move(call), timeout, [=, this](const durable::Answer& reply) {
    --open_calls_;
    const Certainty certainty = certainty_in(reply);
    if (reply.error() != 0) {
      // If the root has not relayed the call, this peer calls its own neighbours instead. A reader
      // does not do that for a slow root. It must hear from that root anyway, and its own search
      // would add to the load.
      const bool reads_from_slow_root = terms.push == Push::no && certainty == Certainty::doubtful;
      if (!terms.relay || reads_from_slow_root) return done(certainty);
      return sync_with_neighbors(group, terms,
                                 [=](Certainty own) { done(std::max(own, certainty)); });
    }
    if (reply.catalog().has_copy()) adopt(group, reply.catalog().copy());
    const CatalogStore::Entry* own = store_.validate(group);
    if (terms.push != Push::if_better || own == nullptr || own->digest == reply.catalog().digest())
      return done(certainty);
    sync_with(other, group, {Push::at_once, terms.relay, terms.proof},
              [=](Certainty pushed) { done(std::max(pushed, certainty)); });
  });
}

void CatalogReplicas::sync_with_root(const wire::GroupState& group, const Terms& terms,
                                     const Synced& done) {
  const auto go_on = [=, this](const boost::system::result<wire::Peers>& hops) {
    if (!hops) return done(Certainty::doubtful);
    if (hops->empty() || hops->back() == overlay_.pastry().self())
      return sync_with_neighbors(group, terms, done);
    sync_with(env_.peers()[hops->back()], group, terms, done);
  };
  if (const PeerRef root = overlay_.scribe().root_of(group.group)) return go_on(wire::Peers{root});
  overlay_.pastry().trace(group.group, catalog_read_timeout, go_on);
}

// A reader asks all lasting leaves, but a writer gives its copy only to the keepers.
void CatalogReplicas::sync_with_neighbors(const wire::GroupState& group, const Terms& terms,
                                          const Synced& done) {
  if (terms.push == Push::no) return search(group, terms.proof, done);
  wire::Peers others = keepers(group.group);
  others.erase(std::remove(others.begin(), others.end(), overlay_.pastry().self()), others.end());
  const Synced step = after_all(others.size() + 1, done);
  for (const PeerRef other : others)
    sync_with(env_.peers()[other], group, {terms.push, false, terms.proof}, step);
  step(Certainty::complete);
}

// Asks all lasting leaves, because any of them may have been a keeper. In a slow ring, some answer
// is late in every attempt, so the answers of earlier attempts must count.
void CatalogReplicas::search(const wire::GroupState& group, const wire::ProofRef& proof,
                             const Synced& done) {
  const Id id = group.group;
  if (searches_[id].readers.size() == catalog_calls_max) return done(Certainty::doubtful);
  searches_[id].readers.push_back(done);
  if (searches_[id].readers.size() > 1) return;  // The first reader's calls serve this one too.
  const auto leaves = overlay_.pastry().lasting_leaves().all();
  const Synced step =
      after_all(leaves.size() + 1, [this, id](Certainty worst) { end_search(id, worst); });
  for (const pastry::Leaf& leaf : leaves) {
    const PeerDescriptor& other = env_.peers()[leaf.peer];
    const std::uint64_t mark = boot_mark(other.id, other.incarnation);
    const auto* known = find_mapped(searches_[id].answers, mark);
    if (known != nullptr && env_.now() < known->time + answer_lifetime) {
      step(known->certainty);
      continue;
    }
    sync_with(other, group, {Push::no, false, proof}, [=, this](Certainty certainty) {
      if (certainty != Certainty::doubtful) searches_[id].answers[mark] = {env_.now(), certainty};
      step(certainty);
    });
  }
  step(Certainty::complete);
}

void CatalogReplicas::end_search(const Id& id, Certainty certainty) {
  env_.after(answer_lifetime, [this, id] {
    Search* found = find_mapped(searches_, id);
    if (found == nullptr) return;
    std::erase_if(found->answers, [this](const auto& known) {
      return env_.now() >= known.second.time + answer_lifetime;
    });
    if (found->answers.empty() && found->readers.empty()) searches_.erase(id);
  });
  for (const Synced& reader : std::exchange(searches_[id].readers, {})) reader(certainty);
}

// The keepers of a group are the lasting peers that are closest to its id. The result is empty if
// the group is too far away for this peer to know them.
wire::Peers CatalogReplicas::keepers(const Id& group) const {
  const pastry::Pastry& pastry = overlay_.pastry();
  const PeerTable& peers = env_.peers();
  if (pastry.lasting_leaves().full() && !pastry.lasting_leaves().spans(group)) return {};
  wire::Peers closest;
  if (!is_transient(peers[pastry.self()])) closest.push_back(pastry.self());
  for (const pastry::Leaf& leaf : pastry.lasting_leaves().all()) closest.push_back(leaf.peer);
  std::ranges::sort(
      closest, [&](PeerRef a, PeerRef b) { return closer_to(group, peers.id(a), peers.id(b)); });
  closest.resize(std::min<std::size_t>(closest.size(), overlay_.scribe().config().root_replicas));
  return closest;
}

// --- Answering ---

void CatalogReplicas::serve(const PeerDescriptor& from, durable::Call&& call,
                            const durable::OnAnswer& done) {
  const wire::GroupName name = durable::name_of(call);
  // A neighbour that has nothing need not ask the root for the group's definition.
  const bool only_reads = !call.catalog().relay() && !call.catalog().has_copy();
  if (only_reads && state_ == NodeState::active &&
      store_.find(scribe::group_id(name, Id::bits)) == nullptr &&
      overlay_.pastry().lasting_leaves().contains(env_.peers().intern(from))) {
    durable::Answer reply;
    reply.mutable_catalog()->set_certainty(static_cast<std::uint32_t>(own_certainty()));
    return done(std::move(reply));
  }
  look_up(name, [this, from, done, asked = std::make_shared<durable::Call>(std::move(call))](
                    const wire::GroupState* group) {
    if (group == nullptr) return done(durable::failure(errc::timed_out));
    answer(from, *asked, *group, done);
  });
}

void CatalogReplicas::answer(const PeerDescriptor& from, const durable::Call& call,
                             const wire::GroupState& group, const durable::OnAnswer& done) {
  const pastry::Pastry& pastry = overlay_.pastry();
  const PeerRef caller = env_.peers().intern(from);
  // Such peers need no right. They are trusted to pass copies on, as they are with the access list.
  const bool may_be_holder = pastry.lasting_leaves().contains(caller) ||
                             closer_to(group.group, from.id, env_.peers().id(pastry.self()));
  const auto has = [&](wire::Right right) {
    return may_be_holder || overlay_.scribe().access_control().allows(
                                group.access, right, group.group, caller, durable::proof_of(call));
  };
  const durable::CatalogSync& sync = call.catalog();
  const bool writes = sync.has_copy();
  if (!has(writes ? wire::Right::publish : wire::Right::join))
    return done(durable::failure(errc::denied));
  if (writes) adopt(group, sync.copy());
  const Synced step =
      after_all(2, [this, group, done, writes, known = sync.digest()](Certainty certainty) {
        durable::Answer reply;
        durable::CatalogSync& result = *reply.mutable_catalog();
        result.set_certainty(static_cast<std::uint32_t>(std::max(certainty, own_certainty())));
        if (const CatalogStore::Entry* own = writes ? nullptr : store_.validate(group)) {
          result.set_digest(own->digest);
          if (own->digest != known) *result.mutable_copy() = own->copy;
        }
        done(std::move(reply));
      });
  const Task complete_step = [step] { step(Certainty::complete); };
  if (sync.relay()) {
    sync_with_neighbors(group, {writes ? Push::at_once : Push::no}, step);
  } else {
    complete_step();
  }
  // A reader does not wait for any disk. The next review passes on what it has found.
  if (writes) {
    store_.when_written(group.group, complete_step);
  } else {
    complete_step();
  }
}

// This peer counts too, so it has a majority if as many neighbours are missing as are present.
bool CatalogReplicas::has_majority() const {
  return !count_missing_ || count_missing_() <= overlay_.pastry().lasting_leaves().size();
}

Certainty CatalogReplicas::require_majority(Certainty certainty) {
  const bool is_minority = !has_majority();
  const bool has_become_minority = is_minority && !has_warned_of_minority_;
  has_warned_of_minority_ = is_minority;
  if (has_become_minority)
    env_.warn(
        "a file receiver is waiting for a majority of the peers: if they will not return, use "
        "`canopy ring --forget`");
  return is_minority ? Certainty::doubtful : certainty;
}

// After a restart, this peer is doubtful until its neighbours are back or the wait has expired. The
// first call that finds either ends the wait for good.
Certainty CatalogReplicas::own_certainty() {
  const std::size_t missing = count_missing_ ? count_missing_() : 0;
  if (returned_at_ && missing != 0 &&
      env_.now() < *returned_at_ + (has_majority() ? wait_for_all : wait_for_majority))
    return Certainty::doubtful;
  returned_at_.reset();
  return missing == 0 ? Certainty::complete : Certainty::partial;
}

// --- Repair ---

void CatalogReplicas::schedule_review() {
  if (is_review_scheduled_ || (store_.entries().empty() && !returned_at_)) return;
  is_review_scheduled_ = true;
  env_.after(placement_interval, [this] {
    if (state_ > NodeState::active) return;  // A departing peer makes no further review.
    if (state_ == NodeState::active) {
      own_certainty();  // This ends the wait once the neighbours are back.
      // A review may drop entries, so the loop runs over a copy of their ids.
      std::vector<Id> ids;
      for (const auto& [id, entry] : store_.entries()) ids.push_back(id);
      for (const Id& id : ids) review(id);
    }
    is_review_scheduled_ = false;
    schedule_review();
  });
}

// Sends nothing unless the copy or its keepers have changed, or its validation is due.
void CatalogReplicas::review(const Id& id) {
  if (const wire::GroupState* replica = overlay_.scribe().root_state(id)) store_.validate(*replica);
  CatalogStore::Entry* entry = store_.find(id);
  // Reviews leave three quarters of the lookups to publishers, readers and callers.
  if (entry == nullptr || open_lookups_ >= catalog_lookups_max / 4) return;
  std::uint64_t placement = 0;
  for (const PeerRef keeper : keepers(id))
    placement += boot_mark(env_.peers().id(keeper), env_.peers()[keeper].incarnation);
  if (entry->placed_on == placement && env_.now() < entry->review_at) return;
  entry->placed_on = placement;
  entry->review_at = env_.now() + validation_interval;
  const Synced retry = [this, id](Certainty certainty) {
    CatalogStore::Entry* same = store_.find(id);
    if (same != nullptr && certainty == Certainty::doubtful) same->review_at = {};
  };
  look_up({entry->copy.name(), entry->copy.creator()}, [=, this](const wire::GroupState* group) {
    if (group == nullptr) return retry(Certainty::doubtful);
    if (store_.validate(*group) == nullptr) return;
    for (const PeerRef keeper : keepers(id))
      if (keeper != overlay_.pastry().self()) sync_with(env_.peers()[keeper], *group, {}, retry);
  });
}

}  // namespace canopy::peer
