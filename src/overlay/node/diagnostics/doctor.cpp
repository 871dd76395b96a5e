#include "overlay/node/diagnostics/doctor.hpp"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/option_value.hpp"
#include "io/clock.hpp"
#include "io/log.hpp"
#include "overlay/node/bootstrap/advertise.hpp"

namespace canopy::node {
namespace {

PeerFacts facts_of_answer(const wire::HelloReject& answer, const std::string& expected_name) {
  using Outcome = PeerFacts::Outcome;
  PeerFacts facts{.outcome = Outcome::refused, .error = answer.text};
  switch (answer.code) {
    case wire::RejectCode::checked: facts.outcome = Outcome::answered; break;
    case wire::RejectCode::version: facts.outcome = Outcome::older_version; break;
    case wire::RejectCode::self:
      facts.outcome = expected_name.empty() ? Outcome::self : Outcome::unreachable;
      break;
    case wire::RejectCode::wrong_cluster:
    case wire::RejectCode::parameters: facts.outcome = Outcome::other_cluster; break;
    default: break;
  }
  if (facts.outcome != Outcome::answered) return facts;
  if (!expected_name.empty() && answer.name != expected_name)
    return {.error = fmt::format("the address leads to '{}' instead", answer.name)};
  facts.software = answer.software;
  facts.clock_offset = answer.time - net::wall_now();
  facts.certificate_expiry = answer.certificate_expiry;
  return facts;
}

}  // namespace

TlsFacts tls_facts(const NodeOptions& options, const net::Links& links) {
  TlsFacts facts{.loopback_only = is_loopback(*parse_endpoint(options.listen))};
  const auto& credentials = links.tls().credentials();
  if (!credentials) return facts;
  facts.enabled = true;
  facts.required = links.tls().required();
  facts.problem = credentials->own_problem(options.name).value_or(net::TlsProblem{}).text;
  facts.expiry = credentials->expiry();
  facts.crl_expiry = credentials->crl_expiry();
  return facts;
}

void Doctor::check(const PeerDescriptor& peer, wire::Check kind, Checked done) {
  const auto answer = std::make_shared<std::optional<wire::HelloReject>>();
  auto ended = [answer, name = peer.name, done = std::move(done)](boost::system::error_code error,
                                                                  PeerRef, std::string_view text) {
    if (*answer) return done(facts_of_answer(**answer, name), (*answer)->name);
    PeerFacts facts{.error = std::string(text)};
    if (error.category() == error_category()) facts.outcome = PeerFacts::Outcome::refused;
    done(std::move(facts), {});
  };
  links_.dial_address(
      peer.addresses,
      {std::move(ended), [answer](const wire::HelloReject& reject) { *answer = reject; }, kind});
}

void Doctor::diagnose(const Subjects& subjects, Done done) {
  if (waiting_.size() == waiting_max) return done->fail(errc::busy);
  waiting_.push_back(std::move(done));
  logs_ = subjects.logs;
  if (pending_ > 0) return;
  facts_ = {.active = subjects.active,
            .neighbors = subjects.neighbors.size(),
            .software = CANOPY_VERSION,
            .now = net::wall_now(),
            .files = subjects.files,
            .tls = tls_facts(options_, links_)};
  addresses_.clear();
  answered_.clear();
  for (const PeerDescriptor& peer : subjects.neighbors)
    add_to_run(peer, fmt::format("peer '{}'", peer.name), true);
  for (const std::string& seed : options_.join)
    add_to_run({.addresses = {*parse_endpoint(seed)}}, "seed " + seed, false);
  for (const PeerDescriptor& peer : subjects.dead_neighbors)
    add_to_run(peer, fmt::format("former neighbour '{}'", peer.name), false);
  finish_if_complete();
}

void Doctor::add_to_run(const PeerDescriptor& peer, const std::string& label, bool is_neighbor) {
  if (pending_ == peers_max || peer.addresses.empty()) return;
  if (!addresses_.insert(format_endpoint(peer.addresses.front())).second && !is_neighbor) return;
  ++pending_;
  check(peer, wire::Check::both_ways,
        [this, label, is_neighbor](PeerFacts facts, const std::string& name) {
          facts.label = label;
          facts.is_neighbor = is_neighbor;
          // A seed may be a neighbour under another address.
          if (facts.outcome != PeerFacts::Outcome::answered || answered_.insert(name).second)
            facts_.peers.push_back(std::move(facts));
          --pending_;
          finish_if_complete();
        });
}

void Doctor::finish_if_complete() {
  if (pending_ > 0) return;
  std::ranges::sort(facts_.peers, {}, &PeerFacts::label);
  std::vector<Finding> findings = assess(facts_);
  findings.insert(findings.end(), logs_.begin(), logs_.end());
  findings.insert(findings.end(), storage_.begin(), storage_.end());
  for (const Done& done : std::exchange(waiting_, {})) done->complete({}, findings);
}

wire::HelloReject Doctor::report(std::string error) const {
  const auto& credentials = links_.tls().credentials();
  return {.code = wire::RejectCode::checked,
          .text = std::move(error),
          .name = options_.name,
          .software = CANOPY_VERSION,
          .time = net::wall_now(),
          .certificate_expiry = credentials ? credentials->expiry() : WallTime{}};
}

void Doctor::answer(const wire::Hello& request, const net::LinkEvents::CheckReply& reply) {
  if (request.check != wire::Check::both_ways) return reply(report({}));
  if (answering_ == answers_max)
    return reply({wire::RejectCode::busy, "it is answering too many checks: try again"});
  ++answering_;
  check(request.peer, wire::Check::one_way, [this, reply](PeerFacts facts, const std::string&) {
    --answering_;
    reply(report(std::move(facts.error)));
  });
}

void Doctor::verify_advertised(const wire::Hello& linked_peer) {
  if (advertised_verified_) return;
  const std::vector<Endpoint>& own = links_.self().peer.addresses;
  const PeerDescriptor& peer = linked_peer.peer;
  const std::string address = format_endpoint(own.front());
  const bool loopback = std::ranges::all_of(own, is_loopback);
  if (loopback && !std::ranges::all_of(peer.addresses, is_loopback)) {
    advertised_verified_ = true;
    return log::warn(
        "{}: advertises the loopback address {}, which peers on other hosts cannot connect to. {}",
        options_.name, address, inbound_remedy);
  }
  if ((loopback && options_.advertise.empty()) || !(linked_peer.features & wire::feature::checks))
    return;
  advertised_verified_ = true;
  check(peer, wire::Check::both_ways,
        [this, address](const PeerFacts& facts, const std::string& name) {
          if (facts.outcome == PeerFacts::Outcome::answered && !facts.error.empty())
            log::warn("{}: peer '{}' cannot connect to the advertised address {} ({}). {}",
                      options_.name, name, address, facts.error, inbound_remedy);
        });
}

}  // namespace canopy::node
