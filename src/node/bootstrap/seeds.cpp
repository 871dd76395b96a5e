#include "node/bootstrap/seeds.hpp"

#include <algorithm>
#include <set>
#include <utility>

namespace canopy::node {

Seeds::Seeds(const std::vector<std::string>& addresses, const Config& config, Random random)
    : config_(config), random_(random) {
  for (const std::string& address : addresses) add(address, false);
}

void Seeds::remember(const std::vector<std::string>& addresses) {
  for (const std::string& address : addresses) add(address, true);
}

void Seeds::add(const std::string& address, bool remembered) {
  if (find(address)) return;
  Seed seed;
  seed.name = seed.address = address;
  seed.remembered = remembered;
  seeds_.push_back(std::move(seed));
}

bool Seeds::is_remembered(std::string_view address) const noexcept {
  const Seed* seed = find(address);
  return seed && seed->remembered;
}

void Seeds::resolved(const std::string& name, const std::vector<std::string>& addresses) {
  std::erase_if(seeds_, [&](const Seed& seed) {
    return seed.name == name && std::ranges::count(addresses, seed.address) == 0;
  });
  for (const std::string& address : addresses) {
    add(address, true);
    // An address that another given seed already has stays with that seed.
    if (Seed* seed = find(address); std::exchange(seed->remembered, false)) seed->name = name;
  }
}

std::string Seeds::name_of(const std::string& address) const {
  const Seed* seed = find(address);
  return seed ? seed->name : address;
}

std::size_t Seeds::dialling() const noexcept {
  return static_cast<std::size_t>(std::ranges::count(seeds_, State::dialling, &Seed::state));
}

std::vector<std::string> Seeds::due(MonoTime now) {
  std::size_t dials = dialling();
  std::vector<std::string> addresses;
  for (Seed& seed : seeds_) {
    if (dials >= config_.dials_max) break;
    if (seed.state != State::waiting || seed.next > now) continue;
    seed.state = State::dialling;
    ++dials;
    addresses.push_back(seed.address);
  }
  return addresses;
}

std::optional<std::string> Seeds::one_again() {
  std::vector<Seed*> choice;
  for (const bool remembered : {false, true}) {
    for (Seed& seed : seeds_) {
      const bool free = seed.state == State::waiting || seed.state == State::connected;
      if (free && seed.remembered == remembered) choice.push_back(&seed);
    }
    if (!choice.empty()) break;
  }
  if (choice.empty()) return std::nullopt;
  Seed& chosen = *choice[random_.below(choice.size())];
  chosen.state = State::dialling;
  return chosen.address;
}

MonoTime Seeds::next() const noexcept {
  if (dialling() >= config_.dials_max) return never;
  MonoTime next = never;
  for (const Seed& seed : seeds_)
    if (seed.state == State::waiting) next = std::min(next, seed.next);
  return next;
}

Duration Seeds::failed(std::string_view address, MonoTime now) {
  Seed* seed = find(address);
  if (!seed || seed->state == State::self) return Duration::zero();
  Duration pause = config_.pause_min;
  for (unsigned n = 0; n < seed->failures && pause < config_.pause_max; ++n) pause *= 2;
  pause = random_.jittered(std::min(pause, config_.pause_max), 0.25);
  ++seed->failures;
  seed->joining.reset();
  seed->offer.reset();
  seed->state = State::waiting;
  seed->tried = true;
  seed->refuses = seed->has_other_version = seed->distrusts = false;
  seed->next = now + pause;
  return pause;
}

Duration Seeds::refused(std::string_view address, MonoTime now) {
  const Duration pause = failed(address, now);
  Seed* seed = find(address);
  if (seed && seed->state == State::waiting) seed->refuses = true;
  return pause;
}

Duration Seeds::has_other_version(std::string_view address, MonoTime now) {
  const Duration pause = refused(address, now);
  if (Seed* seed = find(address)) seed->has_other_version = seed->refuses;
  return pause;
}

bool Seeds::any_has_other_version() const {
  return std::ranges::any_of(seeds_, &Seed::has_other_version);
}

void Seeds::connected(std::string_view address) {
  Seed* seed = find(address);
  if (!seed) return;
  seed->state = State::connected;
  seed->tried = true;
  seed->refuses = seed->has_other_version = seed->distrusts = false;
  seed->failures = 0;
}

void Seeds::joining(std::string_view address, const Id& peer, MonoTime now) {
  failed(address, now);
  if (Seed* seed = find(address)) {
    seed->joining = peer;
    seed->answered = now;
  }
}

// Each given seed counts once, because a host may listen on only one of its addresses. If a single
// name is given, its addresses stand for the hosts, except for an IP version on which none answers.
template <class Matches>
Seeds::Tally Seeds::tally(Matches matches) const {
  std::set<std::string_view> names;
  std::set<std::string_view> matching_names;
  bool ipv6 = true;
  for (const Seed& seed : seeds_) {
    if (seed.remembered) continue;
    names.insert(seed.name);
    if (!matches(seed)) continue;
    matching_names.insert(seed.name);
    ipv6 &= seed.address.starts_with('[');
  }
  if (names.size() != 1 || matching_names.empty())
    return {matching_names.size(), names.size() - matching_names.size()};
  Tally hosts;
  for (const Seed& seed : seeds_)
    if (!seed.remembered && seed.address.starts_with('[') == ipv6)
      ++(matches(seed) ? hosts.matching : hosts.others);
  return hosts;
}

SeedSurvey Seeds::survey() const {
  SeedSurvey survey{.all_tried = all_tried()};
  std::set<Id> peers;
  for (const Seed& seed : seeds_) {
    survey.has_incompatible |= seed.refuses;
    if (seed.state == State::self) {
      survey.includes_self = true;
    } else if (seed.joining) {
      peers.insert(*seed.joining);
      survey.oldest_answer = std::min(survey.oldest_answer, seed.answered);
    }
  }
  survey.joining = peers.size();
  survey.missing = tally([](const Seed& seed) { return seed.answers(); }).others;
  return survey;
}

bool Seeds::are_majority(const std::vector<std::string>& addresses) const {
  const Tally count = tally([&](const Seed& seed) {
    return seed.state == State::self || std::ranges::count(addresses, seed.address) != 0;
  });
  return count.matching > count.others;
}

std::size_t Seeds::majority_with_self() const {
  const Tally count = tally([](const Seed& seed) { return seed.state == State::self; });
  return count.matching == 0 ? 0 : (count.matching + count.others) / 2 + 1;
}

bool Seeds::any_rejects() const { return std::ranges::any_of(seeds_, &Seed::rejects); }

bool Seeds::all_reject() const {
  const auto is_no_help = [](const Seed& seed) {
    return seed.state == State::self || seed.rejects();
  };
  return any_rejects() && tally(is_no_help).others == 0;
}

Duration Seeds::distrusted(std::string_view address, MonoTime now) {
  const Duration pause = failed(address, now);
  if (Seed* seed = find(address)) seed->distrusts = true;
  return pause;
}

void Seeds::offers(std::string_view address, const Uuid& cluster, MonoTime now) {
  failed(address, now);
  if (Seed* seed = find(address)) seed->offer = cluster;
}

std::vector<Uuid> Seeds::offered() const {
  std::vector<Uuid> clusters;
  for (const Seed& seed : seeds_)
    if (seed.offer && std::ranges::count(clusters, *seed.offer) == 0)
      clusters.push_back(*seed.offer);
  return clusters;
}

void Seeds::hurry(MonoTime deadline) {
  for (Seed& seed : seeds_) seed.next = std::min(seed.next, deadline);
}

bool Seeds::should_log(std::string_view address, std::string_view text, MonoTime now) {
  Seed* seed = find(address);
  if (!seed || (seed->logged == text && now < seed->logged_at + std::chrono::seconds(30)))
    return false;
  seed->logged = text;
  seed->logged_at = now;
  return true;
}

void Seeds::is_self(std::string_view address) {
  Seed* seed = find(address);
  if (!seed) return;
  seed->state = State::self;
  seed->tried = true;
}

bool Seeds::only_self() const noexcept {
  return std::all_of(seeds_.begin(), seeds_.end(),
                     [](const Seed& seed) { return seed.state == State::self; });
}

bool Seeds::all_tried() const noexcept {
  return std::all_of(seeds_.begin(), seeds_.end(), [](const Seed& seed) { return seed.tried; });
}

bool Seeds::all_refuse() const noexcept {
  bool one_refuses = false;
  for (const Seed& seed : seeds_) {
    const bool name_refuses = std::ranges::any_of(
        seeds_, [&](const Seed& other) { return other.name == seed.name && other.refuses; });
    if (seed.state == State::self && !name_refuses) continue;
    // If a name also leads to a usable peer, the address that refuses is only out of date.
    if (!seed.remembered && (seed.answers() || seed.offer)) return false;
    const bool no_help =
        (seed.remembered || name_refuses) && seed.tried && seed.state != State::connected;
    if (!no_help) return false;
    one_refuses = one_refuses || !seed.remembered;
  }
  return one_refuses;
}

const Seeds::Seed* Seeds::find(std::string_view address) const {
  auto found = std::find_if(seeds_.begin(), seeds_.end(),
                            [&](const Seed& seed) { return seed.address == address; });
  return found == seeds_.end() ? nullptr : &*found;
}

Seeds::Seed* Seeds::find(std::string_view address) {
  return const_cast<Seed*>(std::as_const(*this).find(address));
}

}  // namespace canopy::node
