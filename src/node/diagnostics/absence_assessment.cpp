#include "node/diagnostics/absence_assessment.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "base/options/option_value.hpp"
#include "node/bootstrap/gone_peers.hpp"

namespace canopy::node {
namespace {

std::string name_and_address(const PeerDescriptor& peer) {
  return fmt::format("'{}' ({})", peer.name,
                     peer.addresses.empty() ? "" : format_endpoint(peer.addresses.front()));
}

// Names the last few, which are the latest failures.
std::string list_of_absent(std::vector<std::string> names) {
  constexpr std::ptrdiff_t named_max = 8;
  const auto omitted = std::max<std::ptrdiff_t>(std::ssize(names) - named_max, 0);
  names.erase(names.begin(), names.begin() + omitted);
  std::ranges::sort(names);
  if (omitted != 0) names.push_back(fmt::format("and {} more", omitted));
  return fmt::to_string(fmt::join(names, ", "));
}

const PeerFacts* check_of_failed(const NodeFacts& facts, const PeerDescriptor& peer) {
  const auto checked = std::ranges::find_if(facts.peers, [&](const PeerFacts& one) {
    return one.role == PeerFacts::Role::failed && one.peer.id == peer.id;
  });
  return checked == facts.peers.end() ? nullptr : &*checked;
}

// A peer cannot tell a split from the failure of other hosts. It assumes a failure if the host
// answers, or if a newcomer has taken the silent peer's place.
void assess_split(const NodeFacts& facts, std::vector<Finding>& findings) {
  std::vector<std::string> lost;
  bool is_split = false;
  for (const PeerDescriptor& peer : facts.failed) {
    const PeerFacts* checked = check_of_failed(facts, peer);
    if (is_transient(peer) || checked == nullptr || has_ended(*checked)) continue;
    lost.push_back(name_and_address(peer));
    is_split |= !checked->is_replaced || !is_absent(facts, *checked);
  }
  const bool is_cut_off = facts.state == NodeState::active && facts.neighbors == 0 &&
                          std::ranges::any_of(facts.peers, [](const PeerFacts& peer) {
                            return peer.role == PeerFacts::Role::seed &&
                                   peer.outcome == PeerFacts::Outcome::unreachable;
                          });
  if (!is_split && !is_cut_off) return;
  findings.push_back(
      {"split", Finding::Severity::error,
       is_split ? "the ring is split, or peers are down: this peer has lost " + list_of_absent(lost)
                : "the ring may be split: this peer is alone, and cannot reach a seed",
       fmt::format("Repair the network or start the peers; the ring then merges by itself. {}",
                   forget_remedy)});
}

void assess_majority(const NodeFacts& facts, std::vector<Finding>& findings) {
  if (facts.state == NodeState::active && !facts.knows_changes && !facts.awaits_copies)
    findings.push_back(
        {"majority", Finding::Severity::error,
         "publishes and joins wait, because this peer may have missed changes of groups while it "
         "was stopped, and has met no peer that knows them" +
             (facts.absent_peers.empty() ? ""
                                         : ": it misses " + list_of_absent(facts.absent_peers)),
         "Start the other daemons, or repair the network. If they are gone for good, run `canopy "
         "ring --forget NAME...`."});
  if (facts.state != NodeState::active || !facts.standing.rights_may_be_stale()) return;
  const std::set<std::string>& missing = facts.missing_neighbors;
  const std::string cause =
      facts.standing.is_minority()
          ? "is in a minority without " + list_of_absent({missing.begin(), missing.end()})
          : "has not met a majority of its seeds or former neighbours since its start";
  findings.push_back({"majority", Finding::Severity::warning,
                      "groups and their rights may be out of date, because this peer " + cause,
                      "Start the missing daemons, or repair the network. If they are gone for "
                      "good, run `canopy ring --forget NAME...` here, and correct --join."});
}

}  // namespace

// An error begins with the address that was tried, which is left out if the label names it too.
std::string connection_failure(const PeerFacts& peer) {
  const std::string address = peer.error.substr(0, peer.error.find(": "));
  if (peer.label == "seed " + address) return "cannot connect to seed " + peer.error;
  return fmt::format("cannot connect to {}: {}", peer.label, peer.error);
}

bool has_ended(const PeerFacts& peer) {
  return peer.outcome == PeerFacts::Outcome::closed ||
         peer.outcome == PeerFacts::Outcome::other_cluster;
}

bool is_absent(const NodeFacts& facts, const PeerFacts& peer) {
  const bool is_away = peer.outcome <= PeerFacts::Outcome::closed;
  switch (peer.role) {
    case PeerFacts::Role::seed: return is_away && facts.state == NodeState::active;
    case PeerFacts::Role::neighbor: return is_away && peer.is_suspected;
    case PeerFacts::Role::failed: break;
  }
  // The address of a replaced peer may now belong to a host with other certificates.
  return is_away || has_ended(peer) ||
         (peer.is_replaced && peer.outcome == PeerFacts::Outcome::refused);
}

void assess_absences(const NodeFacts& facts, std::vector<Finding>& findings) {
  const std::size_t earlier = findings.size();
  assess_split(facts, findings);
  assess_majority(facts, findings);
  const std::string remedy = fmt::format(
      "Start the peers that should be running, or repair the network. Until then, changes of "
      "rights and new restricted, ordered or durable groups fail. {}",
      forget_remedy);
  std::vector<std::string> names;
  Finding finding{"outbound", Finding::Severity::warning, {}, connection_remedy};
  for (const PeerFacts& peer : facts.peers) {
    if (peer.role == PeerFacts::Role::failed || !is_absent(facts, peer)) continue;
    names.push_back(peer.label);
    finding.message = connection_failure(peer);
  }
  for (const PeerDescriptor& peer : facts.failed) {
    const PeerFacts* checked = check_of_failed(facts, peer);
    if (checked != nullptr && !is_absent(facts, *checked)) continue;
    if (is_transient(peer) && (checked == nullptr || has_ended(*checked))) continue;
    names.push_back(name_and_address(peer));
    finding.message = checked != nullptr
                          ? connection_failure(*checked)
                          : fmt::format("former neighbour {} has failed", names.back());
    finding.remedy = remedy;
  }
  // These stay expected after they have been replaced, or have expired as neighbours.
  const bool is_reported = !names.empty() || findings.size() > earlier;
  if (!is_reported && facts.has_protected_names && !facts.absent_peers.empty()) {
    names = facts.absent_peers;
    finding.message = fmt::format("former neighbour {} is absent", names.front());
    finding.remedy = remedy;
  }
  if (names.size() > 1)
    finding.message = fmt::format("{} peers are absent: {}", names.size(), list_of_absent(names));
  if (!names.empty()) findings.push_back(std::move(finding));
}

}  // namespace canopy::node
