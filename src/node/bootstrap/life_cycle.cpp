#include "node/bootstrap/life_cycle.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include <fmt/format.h>

#include <canopy/error.hpp>

namespace canopy::node {
namespace {

constexpr Duration majority_search_time = std::chrono::seconds(30);
constexpr int slow_seed_patiences = 10;

bool is_incompatibility(boost::system::error_code error) {
  return error == errc::wrong_cluster || error == errc::version;
}

// A failure of TLS, or a certificate for another name.
bool is_distrust(boost::system::error_code error) {
  return error == errc::protocol || error == errc::unreachable;
}

bool has_stated_reason(boost::system::error_code error) {
  return error.category() == error_category() && error != errc::protocol &&
         error != errc::timed_out;
}

const char* seed_failure(boost::system::error_code error) {
  if (has_stated_reason(error)) return "refuses";
  return is_distrust(error) ? "cannot be joined" : "does not answer";
}

double in_seconds(Duration span) { return std::chrono::duration<double>(span).count(); }

}  // namespace

LifeCycle::LifeCycle(const Origin& origin, const Config& config, Random random, LifeCycleHost& host)
    : facts_{!origin.seeds.empty(), origin.may_found, origin.has_cluster},
      knew_cluster_(origin.has_cluster),
      has_data_(origin.has_data),
      name_(origin.name),
      seed_list_(derive_cluster_uuid({}, origin.seeds).to_string()),
      config_(config),
      host_(host),
      random_(random),
      seeds_(origin.seeds, config.seeds, random_.fork()),
      election_(Id::hash_of(name_)),
      gone_(config.gone) {}

void LifeCycle::remember(const std::vector<std::string>& addresses) {
  seeds_.remember(addresses);
  facts_.knows_peers = !addresses.empty();
}

void LifeCycle::start(MonoTime now) {
  if (phase_ != Phase::created) return;
  phase_ = facts_.is_member ? Phase::joining : Phase::choosing;
  if (first() != FoundingStep::ask_seeds) return begin_alone(first(), now);
  review_due_ = now + config_.patience;
  election_due_ = now;
  tick(now);
}

void LifeCycle::tick(MonoTime now) {
  if (running() && review_due_ <= now)
    phase_ == Phase::active ? look_around(now) : patience_over(now);
  if (phase_ == Phase::choosing && election_due_ <= now) update_election(now);
  proceed(now);
}

void LifeCycle::activated(MonoTime now) {
  if (!running()) return;
  phase_ = Phase::active;
  next_seed_ = now + random_.jittered(config_.seed_pause, 0.5);
  review_due_ = looks_for_others() ? now + config_.lonely_pause : never;
  note_company();
  proceed(now);
}

void LifeCycle::stop() {
  phase_ = Phase::stopped;
  host_.wake_at(never);
}

// The last step of every event. An active node dials only in look_around().
void LifeCycle::proceed(MonoTime now) {
  if (!running()) return;
  if (phase_ == Phase::active) return host_.wake_at(review_due_);
  choose_cluster(now);
  for (const std::string& seed : seeds_.due(now)) host_.dial_seed(seed);
  host_.wake_at(
      std::min({review_due_, seeds_.next(), phase_ == Phase::choosing ? election_due_ : never}));
}

// --- Choosing a cluster ---

bool LifeCycle::seed_offers(const std::string& seed, const Uuid& cluster, MonoTime now) {
  if (!running()) return false;
  if (provisional_) {
    adopt(cluster, now);
    return true;
  }
  if (phase_ != Phase::choosing) return false;
  seeds_.offers(seed, cluster, now);
  awaited_seeds_.insert(seed);
  const std::vector<Uuid> offered = seeds_.offered();
  if (offered.size() > 1 && seeds_.should_log(seed, "disagrees", now))
    host_.warn(
        fmt::format("waiting until the seeds agree: two separate clusters have the name of this "
                    "one, and {} belongs to {}",
                    seed, cluster.to_string()));
  choose_cluster(now);
  const bool adopted = facts_.is_member && offered.front() == cluster;
  if (adopted) seeds_.connected(seed);
  proceed(now);
  return adopted;
}

void LifeCycle::choose_cluster(MonoTime now) {
  if (phase_ != Phase::choosing) return;
  const std::vector<Uuid> offered = seeds_.offered();
  survey_ends_ = offered.size() == 1 ? std::min(survey_ends_, now + config_.survey_time) : never;
  if (offered.size() == 1 && (seeds_.all_tried() || survey_ends_ <= now))
    adopt(offered.front(), now);
}

bool LifeCycle::caller_offers(const wire::Hello& caller, MonoTime now) {
  if (phase_ == Phase::stopped || (facts_.is_member && !provisional_)) return false;
  const bool is_former_neighbor = caller.callee == name_ && caller.seed_list == seed_list_;
  const bool speaks_for_seeds = is_former_neighbor || ready_callers_.contains(caller.peer.id);
  const bool adopted = !facts_.has_seeds || (speaks_for_seeds && seeds_.offered().empty());
  if (adopted) adopt(caller.cluster, now);
  seeds_.hurry(now + Election::update_interval);  // the caller may be one of them
  proceed(now);
  return adopted;
}

void LifeCycle::adopt(const Uuid& cluster, MonoTime now) {
  facts_.is_member = true;
  if (phase_ == Phase::choosing) {
    phase_ = Phase::joining;
    review_due_ = now + config_.patience;
    seeds_awaited_until_ = now + slow_seed_patiences * config_.patience;
  }
  seeds_.hurry(now);
  host_.adopt_cluster(cluster);
}

void LifeCycle::caller_joining(const wire::Candidates& candidates, MonoTime now) {
  election_.caller_announced(candidates, now);
  if (candidates.empty()) return;
  if (!candidates.front().ready)
    ready_callers_.erase(candidates.front().id);
  else if (ready_callers_.size() < wire::candidates_max)
    ready_callers_.insert(candidates.front().id);
}

void LifeCycle::update_election(MonoTime now) {
  election_due_ = now + Election::update_interval;
  // While a seed has a cluster, this node is no candidate. One of another version may have one.
  const bool is_open = seeds_.offered().empty() && !seeds_.any_has_other_version();
  const SeedSurvey survey = is_open ? seeds_.survey() : SeedSurvey{.missing = 1};
  const bool forced = is_open && facts_.may_found && out_of_patience_ && !survey.has_incompatible;
  if (!election_.update(survey, forced, now)) {
    host_.announce(election_.announcement(now));
    if (is_open && election_.involved(now)) seeds_.hurry(election_due_);
    return;
  }
  if (survey.joining > 0)
    host_.info(fmt::format("elected to create the cluster, with {} other seed(s)", survey.joining));
  else if (survey.missing == 0)
    host_.info("the only seed is this node itself, so it creates the cluster");
  else
    host_.warn("no seed answers: continuing as a single-node ring");
  begin_alone(FoundingStep::found, now);
}

// --- Finding a ring ---

// Members that restart together would wait for each other, so the one with the lowest id begins.
void LifeCycle::patience_over(MonoTime now) {
  out_of_patience_ = true;
  review_due_ = now + config_.patience;
  if (step_without_seeds(facts_) != FoundingStep::resume) return;
  // When many nodes start together, the seeds answer late. A second ring would add to their load.
  if (!awaited_seeds_.empty() && now < seeds_awaited_until_) return;
  // The ring may be running in another protocol version, and a second one would split the cluster.
  if (contacts_.empty() && seeds_.any_has_other_version()) return;
  const bool must_wait = std::ranges::any_of(contacts_, [&](const Contact& contact) {
    const Duration delay = host_.join_delay(contact.peer);
    return !host_.smaller_id_than(contact.peer) ||
           (delay > Duration::zero() && now < contact.met + config_.patience + delay);
  });
  if (contacts_.empty() ? !seeds_.all_tried() : must_wait || host_.has_found_ring()) return;
  host_.warn(fmt::format("no {} {}: continuing as a single-node ring",
                         facts_.has_seeds ? "seed" : "previously known peer",
                         contacts_.empty() ? "answers" : "is active"));
  begin_alone(FoundingStep::resume, now);
}

void LifeCycle::begin_alone(FoundingStep step, MonoTime now) {
  phase_ = Phase::joining;
  facts_.is_member = true;
  review_due_ = never;
  search_until_ = now + config_.search_time;
  if (step != FoundingStep::found) return host_.resume_alone();
  provisional_ = !has_data_ && seeds_.only_self();
  host_.found_cluster();
}

// A few nodes of each ring meet a seed now and then, so that separate rings of one cluster merge.
void LifeCycle::look_around(MonoTime now) {
  review_due_ = now + config_.lonely_pause;
  note_company();
  if (searching(now)) {
    // Pastry follows up one contact at a time, so they take turns.
    if (!contacts_.empty()) std::rotate(contacts_.begin(), contacts_.begin() + 1, contacts_.end());
    for (const Contact& contact : contacts_) host_.join_by(contact.peer);
    for (const std::string& seed : seeds_.due(now)) host_.dial_seed(seed);
  } else if (next_seed_ <= now) {
    next_seed_ = now + random_.jittered(config_.seed_pause, 0.1);
    if (!random_.chance(config_.seed_tries / host_.ring_size())) return;
    if (const auto seed = seeds_.one_again()) host_.dial_seed(*seed);
  }
}

// --- Seeds and links ---

void LifeCycle::seed_resolved(const std::string& name, const std::vector<std::string>& addresses,
                              MonoTime now) {
  seeds_.resolved(name, addresses);
  proceed(now);
}

void LifeCycle::seed_joining(const std::string& seed, const wire::Candidates& candidates,
                             MonoTime now) {
  if (!running()) return;
  seeds_.joining(seed, candidates.front().id, now);
  if (phase_ == Phase::choosing)
    awaited_seeds_.insert(seed);
  else
    awaited_seeds_.erase(seed);
  election_.seed_announced(candidates, now);
  if (seeds_.should_log(seed, "joining", now))
    host_.info(described(seed) + " has no cluster yet; a majority of the seeds can create one");
  proceed(now);
}

void LifeCycle::seed_answered(const std::string& seed, PeerRef peer, MonoTime now) {
  if (!running()) return;
  seeds_.connected(seed);
  awaited_seeds_.erase(seed);
  if (!settled()) host_.info(described(seed) + " answers");
  add_contact({seed, peer, now});
  host_.join_by(peer);
  proceed(now);
}

void LifeCycle::seed_failed(const std::string& seed, boost::system::error_code error,
                            std::string_view text, MonoTime now) {
  if (!running()) return;
  if (error != errc::timed_out) awaited_seeds_.erase(seed);
  if (error == errc::denied) {
    seeds_.is_self(seed);
    host_.info(described(seed) + " is this node itself and is not used");
    return proceed(now);
  }
  const bool incompatible = is_incompatibility(error);
  const Duration pause = error == errc::version ? seeds_.has_other_version(seed, now)
                         : incompatible         ? seeds_.refused(seed, now)
                         : is_distrust(error)   ? seeds_.distrusted(seed, now)
                                                : seeds_.failed(seed, now);
  if (incompatible && phase_ != Phase::active && contacts_.empty() && seeds_.all_refuse()) {
    stop();
    return host_.give_up(error, fmt::format("{} refuses: {}", described(seed), text));
  }
  const bool is_needed = phase_ != Phase::active || (host_.alone() && !seeds_.is_remembered(seed));
  if (is_needed && seeds_.should_log(seed, text, now))
    host_.warn(fmt::format("{} {} ({}); trying again in {:.1f} s", described(seed),
                           seed_failure(error), text, in_seconds(pause)));
  proceed(now);
}

// Any member of the cluster is as good a contact as a seed.
void LifeCycle::linked(PeerRef peer, bool has_cluster, MonoTime now) {
  const bool was_provisional = std::exchange(provisional_, false);
  if (!has_cluster || std::ranges::count(contacts_, peer, &Contact::peer) != 0) return;
  if (looks_for_others() && !settled())
    add_contact({"", peer, now});
  else if (!was_provisional || phase_ != Phase::active)
    return;
  host_.join_by(peer);
}

// A peer may be several seeds, each of which is dialled again when it is lost.
void LifeCycle::add_contact(const Contact& contact) {
  std::erase_if(contacts_, [&](const Contact& known) {
    return known.peer == contact.peer && (known.seed.empty() || known.seed == contact.seed);
  });
  contacts_.push_back(contact);
}

void LifeCycle::peer_lost(PeerRef peer, MonoTime now) {
  for (const Contact& contact : contacts_)
    if (contact.peer == peer) seeds_.failed(contact.seed, now);
  std::erase_if(contacts_, [peer](const Contact& contact) { return contact.peer == peer; });
  proceed(now);
}

std::string LifeCycle::described(const std::string& seed) const {
  return (seeds_.is_remembered(seed) ? "known peer " : "seed ") + seeds_.name_of(seed);
}

// --- Readiness ---

// Seeds that are down excuse the last survivor of a ring, but not a node that nobody has accepted.
std::string_view LifeCycle::obstacle() const {
  if (phase_ == Phase::choosing && seeds_.offered().size() > 1)
    return "the seeds of this peer belong to different clusters";
  if (phase_ == Phase::active && host_.alone() &&
      (had_neighbors_ ? seeds_.all_reject() : seeds_.any_rejects()))
    return "this peer is alone, and its seeds refuse it";
  return {};
}

bool LifeCycle::await_majority(MonoTime now) {
  note_company();
  if (!had_majority_) search_until_ = std::max(search_until_, now + majority_search_time);
  return had_majority_;
}

bool LifeCycle::has_met_seed_majority(std::vector<std::string> in_ring) {
  note_company(std::move(in_ring));
  return had_majority_;
}

void LifeCycle::note_company(std::vector<std::string> in_ring) {
  had_neighbors_ |= settled();
  if (had_majority_ || phase_ != Phase::active) return;
  for (const Contact& contact : contacts_)
    if (host_.shares_ring_with(contact.peer)) in_ring.push_back(contact.seed);
  had_majority_ = !facts_.has_seeds || seeds_.are_majority(in_ring);
}

}  // namespace canopy::node
