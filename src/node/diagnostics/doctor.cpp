#include "node/diagnostics/doctor.hpp"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include <boost/asio/error.hpp>

#include <canopy/error.hpp>

#include "base/options/option_value.hpp"
#include "io/clock.hpp"
#include "io/log.hpp"
#include "node/bootstrap/advertise.hpp"

namespace canopy::node {
namespace {

PeerFacts facts_of_answer(const wire::HelloReject& answer, const std::string& expected_name,
                          WallTime asked_at) {
  using Outcome = PeerFacts::Outcome;
  PeerFacts facts{.outcome = Outcome::refused, .error = answer.text};
  switch (answer.code) {
    case wire::RejectCode::checked: facts.outcome = Outcome::answered; break;
    case wire::RejectCode::busy:
    case wire::RejectCode::shutting_down: facts.outcome = Outcome::busy; break;
    case wire::RejectCode::version: facts.outcome = Outcome::other_version; break;
    case wire::RejectCode::self:
      facts.outcome = expected_name.empty() ? Outcome::self : Outcome::closed;
      break;
    case wire::RejectCode::wrong_cluster:
    case wire::RejectCode::parameters: facts.outcome = Outcome::other_cluster; break;
    default: break;
  }
  if (facts.outcome != Outcome::answered) return facts;
  if (!expected_name.empty() && answer.name != expected_name)
    return {.outcome = Outcome::closed,
            .error = fmt::format("the address leads to '{}' instead", answer.name)};
  facts.software = answer.software;
  facts.settings = answer.settings;
  facts.disk_full = answer.disk_full;
  // The peer has read its clock at some time during the check, so a delay is no offset.
  facts.clock_offset = answer.time - std::min(std::max(answer.time, asked_at), net::wall_now());
  facts.certificate.expiry = answer.certificate_expiry;
  facts.certificate.margin = std::chrono::seconds(answer.certificate_margin_s);
  return facts;
}

}  // namespace

TlsFacts tls_facts(const NodeOptions& options, const net::Links& links) {
  TlsFacts facts{.required = links.tls().required()};
  const auto& credentials = links.tls().credentials();
  if (!credentials) return facts;
  facts.enabled = true;
  facts.secrets = credentials->secret_ids().size();
  facts.problem = credentials->own_problem(options.name).value_or(net::TlsProblem{}).text;
  facts.term = credentials->term();
  facts.authority_expiry = credentials->authority_expiry();
  facts.crl_expiry = credentials->crl_expiry();
  return facts;
}

SharedSettings Doctor::settings() const {
  SharedSettings all = settings_;
  all.insert(files_.begin(), files_.end());
  const auto& credentials = links_.tls().credentials();
  if (!credentials || credentials->secret_ids().empty()) return all;
  // The order of the others does not matter, but the first secret is the one that certifies.
  std::vector<std::string> entries = credentials->secret_ids();
  entries.push_back("first " + entries.front());
  all["secret-file"] = list_digest(std::move(entries));
  return all;
}

void Doctor::check(const PeerDescriptor& peer, wire::Check kind, Checked done) {
  const auto answer = std::make_shared<std::optional<wire::HelloReject>>();
  auto ended = [this, answer, kind, name = peer.name, asked_at = net::wall_now(),
                done = std::move(done)](boost::system::error_code error, PeerRef,
                                        std::string_view text) {
    if (*answer && (*answer)->code == wire::RejectCode::checked)
      for (const wire::Candidate& dead : (*answer)->candidates)
        gone_.forget(dead.id, net::mono_now() - std::chrono::milliseconds(dead.age_ms));
    if (*answer) {
      PeerFacts answered = facts_of_answer(**answer, name, asked_at);
      if (kind == wire::Check::both_ways && answered.outcome == PeerFacts::Outcome::answered)
        dialled_(answered.error.empty());
      return done(std::move(answered), (*answer)->name);
    }
    PeerFacts facts{.error = std::string(text)};
    // The kernel accepts connections for a process that is paused or hangs.
    if (error.category() == error_category() && error != errc::timed_out)
      facts.outcome = PeerFacts::Outcome::refused;
    if (error == boost::asio::error::connection_refused) facts.outcome = PeerFacts::Outcome::closed;
    if (error == errc::limit) facts.outcome = PeerFacts::Outcome::busy;  // too many dials here
    done(std::move(facts), {});
  };
  links_.dial_address(
      peer.addresses,
      {std::move(ended), [answer](const wire::HelloReject& reject) { *answer = reject; }, kind});
}

wire::HelloReject Doctor::report(std::string error) const {
  const auto& credentials = links_.tls().credentials();
  const MonoTime now = net::mono_now();
  wire::Candidates forgotten;
  for (const GonePeer& gone : gone_.list(now))
    if (gone.reason == GonePeer::Reason::forgotten)
      forgotten.push_back({gone.peer.id, static_cast<std::uint32_t>((now - gone.since) /
                                                                    std::chrono::milliseconds(1))});
  return {.code = wire::RejectCode::checked,
          .text = std::move(error),
          .name = options_.name,
          .candidates = std::move(forgotten),
          .software = CANOPY_VERSION,
          .time = net::wall_now(),
          .certificate_expiry = credentials ? credentials->expiry() : WallTime{},
          .settings = settings(),
          .certificate_margin_s =
              credentials ? static_cast<std::uint32_t>(credentials->term().margin.count()) : 0,
          .disk_full = is_disk_full_()};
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
    dialled_(false);
    return log::warn(
        "{}: advertises the loopback address {}, which peers on other hosts cannot connect to. {}",
        options_.name, address, inbound_remedy);
  }
  if (loopback && options_.advertise.empty()) return;
  advertised_verified_ = true;
  check(peer, wire::Check::both_ways,
        [this, address](const PeerFacts& facts, const std::string& name) {
          if (facts.outcome != PeerFacts::Outcome::answered || facts.error.empty()) return;
          suspect_();
          log::warn("{}: peer '{}' cannot connect to the advertised address {} ({}). {}",
                    options_.name, name, address, facts.error, inbound_remedy);
        });
}

}  // namespace canopy::node
