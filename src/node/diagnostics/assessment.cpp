#include "node/diagnostics/assessment.hpp"

#include <algorithm>
#include <map>

#include <fmt/core.h>

#include "node/diagnostics/absence_assessment.hpp"
#include "node/diagnostics/gateway_assessment.hpp"
#include "node/links/tls/x509.hpp"

namespace canopy {

const char* to_string(Finding::Severity severity) noexcept {
  switch (severity) {
    case Finding::Severity::ok: return "ok";
    case Finding::Severity::warning: return "warning";
    case Finding::Severity::error: break;
  }
  return "error";
}

namespace node {
namespace {

using Severity = Finding::Severity;
using PeerOutcome = PeerFacts::Outcome;
using Findings = std::vector<Finding>;

constexpr auto clock_warning = std::chrono::seconds(2);
constexpr auto clock_error = std::chrono::minutes(5);
constexpr std::uintmax_t disk_reserve_max = 256U << 20;  // below the reserve, queues refuse sends

constexpr const char* renew_remedy =
    "Install a new certificate (canopy ca issue DIR NAME --renew) and send SIGHUP to the daemon.";

constexpr const char* authority_remedy =
    "No certificate outlasts its CA, so renewing does not help. Create a new CA, append it to "
    "--tls-ca on every peer, and then give each peer a certificate from it.";

constexpr const char* awaits_copies_text = "this peer is still receiving its copies of the groups";

std::string readiness_problem(const NodeFacts& facts) {
  if (facts.daemon.stopping) return "the daemon is shutting down";
  if (!facts.seed_problem.empty()) return facts.seed_problem;
  if (facts.awaits_copies) return awaits_copies_text;
  if (facts.state == NodeState::active) return facts.gateway ? facts.gateway->problem : "";
  return fmt::format("this peer is not a member of the ring: it is {}", to_string(facts.state));
}

Finding assess_ring(const NodeFacts& facts) {
  if (facts.daemon.stopping || facts.state > NodeState::active)
    return {"ring", Severity::error, "the daemon is shutting down", "Start it again."};
  if (!facts.seed_problem.empty())
    return {"ring", Severity::error, facts.seed_problem,
            "The log has each seed's answer. Check that --join leads only to this cluster, and "
            "that all peers have the same --cluster, and the same secret or CA."};
  if (facts.awaits_copies)
    return {"ring", Severity::error, awaits_copies_text, "Wait before you stop another daemon."};
  if (facts.state == NodeState::active)
    return {"ring", Severity::ok, fmt::format("active, with {} neighbour(s)", facts.neighbors)};
  if (!facts.join_obstacle.empty())
    return {"ring", Severity::error,
            fmt::format("this peer has not joined a ring: it cannot reach peer '{}'",
                        facts.join_obstacle),
            "Check that peer's advertised address, and the firewalls between the two hosts."};
  return {"ring", Severity::error, "this peer has not joined a ring",
          "Check --join. An existing cluster needs one reachable seed, and a new one needs a "
          "majority of its seeds."};
}

void assess_answer(const NodeFacts& facts, const PeerFacts& peer, Findings& findings) {
  if (!peer.error.empty())
    findings.push_back({"inbound", Severity::error,
                        fmt::format("{} cannot connect to this peer: {}", peer.label, peer.error),
                        inbound_remedy});
  if (peer.software != facts.software)
    findings.push_back({"version", Severity::warning,
                        fmt::format("{} runs {}, but this peer runs {}", peer.label, peer.software,
                                    facts.software),
                        "Upgrade all peers to the same release."});
  if (peer.disk_full)
    findings.push_back({"disk", Severity::warning,
                        fmt::format("the disk of {} is full, so it cannot save groups", peer.label),
                        "Free some space on that host. Until then, it cannot confirm `canopy "
                        "create` and `canopy access`."});
  if (const auto offset = std::chrono::abs(peer.clock_offset); offset > clock_warning)
    findings.push_back(
        {"clock", offset > clock_error ? Severity::error : Severity::warning,
         fmt::format("the clock of {} is {} s {}", peer.label,
                     std::chrono::round<std::chrono::seconds>(offset).count(),
                     peer.clock_offset == offset ? "ahead" : "behind"),
         "Synchronise all clocks with NTP. Certificates and request signatures depend on them."});
  if (peer.certificate.expiry == WallTime{}) {
    if (facts.tls.enabled)
      findings.push_back({"certificate", Severity::warning, peer.label + " does not use TLS",
                          "Restart it with --secret-file, or with the --tls options."});
  } else if (peer.certificate.is_due(facts.now)) {
    const bool ends_with_ca = peer.certificate.expiry == facts.tls.authority_expiry;
    findings.push_back(
        {"certificate", Severity::warning,
         fmt::format("the {} of {} expires at {}", ends_with_ca ? "CA" : "certificate", peer.label,
                     net::format_utc(peer.certificate.expiry)),
         ends_with_ca ? authority_remedy : renew_remedy});
  }
}

void assess_peer(const NodeFacts& facts, const PeerFacts& peer, Findings& findings) {
  const auto outbound = [&](Severity severity, const std::string& remedy) {
    findings.push_back({"outbound", severity, connection_failure(peer), remedy});
  };
  switch (peer.outcome) {
    case PeerOutcome::busy:
    case PeerOutcome::self: return;
    case PeerOutcome::answered: return assess_answer(facts, peer, findings);
    case PeerOutcome::closed:
    case PeerOutcome::unreachable: return outbound(Severity::error, connection_remedy);
    case PeerOutcome::refused:
      return outbound(Severity::error, fmt::format("Read that peer's log, and compare the names, "
                                                   "secrets and certificates of both peers. {}",
                                                   forget_remedy));
    case PeerOutcome::other_cluster:
      return outbound(
          Severity::error,
          "Correct --join or the cluster options, or move one side with --leave-cluster.");
    case PeerOutcome::other_version:
      return findings.push_back(
          {"version", Severity::error, connection_failure(peer),
           "Peers of different protocol versions cannot form one ring. Stop all daemons, upgrade "
           "them, and start them again."});
  }
}

void assess_storage_clock(std::chrono::milliseconds lag, Findings& findings) {
  const auto difference = std::chrono::abs(lag);
  if (difference <= clock_warning) return;
  const bool is_behind = lag == difference;
  findings.push_back(
      {"clock", Severity::warning,
       fmt::format("new messages get times that are {} s {} the system clock",
                   std::chrono::round<std::chrono::seconds>(difference).count(),
                   is_behind ? "behind" : "ahead of"),
       is_behind ? "Check the system clock. The storage follows it as soon as no message is "
                   "delayed, in flight or within its deduplication interval."
                 : "Check the system clock. Stored times cannot go back, so the difference shrinks "
                   "by only 3 minutes an hour. No message expires early."});
}

void assess_peers(const NodeFacts& facts, Findings& findings) {
  for (const PeerFacts& peer : facts.peers)
    if (!is_absent(facts, peer)) assess_peer(facts, peer, findings);
  const auto answered = std::ranges::count(facts.peers, PeerOutcome::answered, &PeerFacts::outcome);
  const auto confirm = [&](const std::string& check, const std::string& result) {
    if (std::ranges::count(findings, check, &Finding::check) != 0) return;
    const char* none =
        facts.neighbors == 0 ? "no other peer to check with" : "no neighbour has answered yet";
    findings.push_back({check, Severity::ok,
                        answered == 0 ? none : fmt::format("{} peer(s) {}", answered, result)});
  };
  confirm("outbound", "accept connections from this peer");
  confirm("inbound", "can connect to this peer");
  confirm("version", "also run " + facts.software);
  confirm("clock", fmt::format("are within {} s", clock_warning.count()));
}

Finding assess_disk(const FileFacts& files) {
  if (files.data_directory.empty()) return {"disk", Severity::ok, "no data directory"};
  if (files.space_error)
    return {"disk", Severity::error,
            fmt::format("{}: {}", files.data_directory, files.space_error.message()),
            "Check that the data directory exists and is mounted."};
  const std::uintmax_t available = files.space.available;
  const std::uintmax_t reserve = std::min(files.space.capacity / 10, disk_reserve_max);
  const std::string message =
      fmt::format("{} MiB free in {}", available >> 20, files.data_directory);
  if (available >= 4 * reserve) return {"disk", Severity::ok, message};
  return {"disk", available < reserve ? Severity::error : Severity::warning, message,
          "Free some space or enlarge the volume. Queues refuse messages when it is nearly full."};
}

void assess_listeners(const NodeFacts& facts, Findings& findings) {
  for (const auto& [option, term] : facts.daemon.certificates) {
    if (!term.is_due(facts.now)) continue;
    const bool expired = term.expiry < facts.now;
    findings.push_back({"certificate", expired ? Severity::error : Severity::warning,
                        fmt::format("the certificate of {} {} at {}", option,
                                    expired ? "expired" : "expires", net::format_utc(term.expiry)),
                        "Install a new certificate and send SIGHUP to the daemon."});
  }
}

// The usual remedy includes deleting the group, which is bad advice while the log may be intact.
void assess_logs(const NodeFacts& facts, Findings& findings) {
  std::string first_step;
  for (const Finding& finding : findings)
    if (finding.severity == Severity::error && first_step.empty() &&
        (finding.check == "split" || finding.check == "storage"))
      first_step = fmt::format("Repair the {} first.", finding.check);
  std::map<std::string, std::vector<std::string>> by_remedy;
  for (const LogFacts& log : facts.logs) {
    if (log.set_aside_remedy.empty())
      by_remedy[first_step.empty() ? log.cause : first_step].push_back(log.group);
    else
      findings.push_back({"durable", Severity::warning, log.cause, log.set_aside_remedy});
  }
  for (const auto& [remedy, groups] : by_remedy) {
    std::string message = fmt::format("no gateway serves the durable group '{}'", groups.front());
    if (groups.size() > 1)
      message +=
          fmt::format(" and at least {} more: `canopy groups --all` lists them", groups.size() - 1);
    findings.push_back({"durable", Severity::error, message, remedy});
  }
}

// Only the settings that both peers report are compared, because a peer may have no token file.
void assess_settings(const NodeFacts& facts, Findings& findings) {
  std::map<std::string, SharedSettings> others;
  for (const PeerFacts& peer : facts.peers) {
    if (peer.settings.empty() || peer.settings == facts.settings) continue;
    for (const auto& [flag, own] : facts.settings)
      others[peer.label][flag] = peer.settings.contains(flag) ? peer.settings.at(flag) : own;
  }
  for (Finding& finding : compare_settings(facts.settings, others))
    findings.push_back(std::move(finding));
}

void assess_replicas(const NodeFacts& facts, Findings& findings) {
  if (facts.may_lack_groups) {
    findings.push_back(
        {"replicas", Severity::warning,
         "so many daemons are missing that some groups and their access lists may "
         "be unknown or out of date",
         "Start the missing daemons with their data, or check and create the groups "
         "again. Restricted, ordered and durable groups wait for their definitions."});
  } else if (facts.repairs_overdue != 0) {
    findings.push_back(
        {"replicas", Severity::warning,
         fmt::format("{} group(s) have too few copies", facts.groups_under_replicated),
         "Stop no further daemon. Run `canopy doctor` on this peer's neighbours: one of them is "
         "full, overloaded or unreachable."});
  } else if (facts.groups_under_replicated != 0) {
    findings.push_back(
        {"replicas", Severity::ok,
         fmt::format("{} group(s) are being copied", facts.groups_under_replicated)});
  }
}

void note_postponed(const char* check, std::size_t count, const char* subjects,
                    Findings& findings) {
  if (count == 0) return;
  findings.push_back(
      {check, Severity::ok,
       fmt::format("{} are checked in turn, and {} were left to later checks", subjects, count)});
}

std::vector<std::string> one_way_peers(const NodeFacts& facts) {
  std::vector<std::string> names;
  for (const PeerFacts& peer : facts.peers) {
    if (peer.outcome == PeerOutcome::answered && !peer.error.empty())
      names.push_back(facts.name);
    else if (peer.role == PeerFacts::Role::neighbor && peer.outcome <= PeerOutcome::refused)
      names.push_back(peer.peer.name);
  }
  return names;
}

}  // namespace

Findings assess_certificate(const TlsFacts& tls, WallTime now) {
  Findings findings;
  const auto add = [&](Severity severity, const std::string& message, const char* remedy = "") {
    findings.push_back({"certificate", severity, message, remedy});
  };
  if (!tls.required)
    add(Severity::warning, "anyone who can reach the peer port can join the cluster",
        "Give every peer the same --secret-file, and then remove --allow-any-peer.");
  if (!tls.enabled && !tls.required) return findings;
  if (!tls.enabled)
    add(Severity::ok, "without a secret, only this user's processes on this machine can join");
  else if (tls.secrets != 0)
    add(Severity::ok, fmt::format("links use TLS, with {} trusted secret(s)", tls.secrets));
  else if (tls.authority_expiry != WallTime{} && tls.authority_expiry < now)
    add(Severity::error,
        "other peers will refuse this peer: its CA expired at " +
            net::format_utc(tls.authority_expiry),
        authority_remedy);
  else if (!tls.problem.empty())
    add(Severity::error, "other peers will refuse this peer: " + tls.problem, renew_remedy);
  else if (tls.term.is_due(now) && tls.term.expiry == tls.authority_expiry)
    add(Severity::warning, "this peer's CA expires at " + net::format_utc(tls.term.expiry),
        authority_remedy);
  else if (tls.term.is_due(now))
    add(Severity::warning, "this peer's certificate expires at " + net::format_utc(tls.term.expiry),
        renew_remedy);
  else
    add(Severity::ok, "valid until " + net::format_utc(tls.term.expiry));
  if (tls.crl_expiry != WallTime{} && tls.crl_expiry < now)
    add(Severity::warning,
        "the revocation list was due for an update at " + net::format_utc(tls.crl_expiry),
        "Install the CA's current list and send SIGHUP to the daemon.");
  return findings;
}

Assessment assess(const NodeFacts& facts) {
  Findings findings{assess_ring(facts)};
  assess_absences(facts, findings);
  if (facts.gateway) assess_storage_clock(facts.gateway->clock_lag, findings);
  assess_peers(facts, findings);
  assess_replicas(facts, findings);
  for (Finding& finding : assess_certificate(facts.tls, facts.now))
    findings.push_back(std::move(finding));
  if (facts.tls.problem.empty() && !facts.files.tls_problem.empty())
    findings.push_back({"certificate", Severity::error, facts.files.tls_problem,
                        "Repair or replace the file before the next restart. The daemon still uses "
                        "what it loaded earlier."});
  assess_listeners(facts, findings);
  for (const std::string& problem : facts.daemon.reload_problems)
    findings.push_back(
        {"reload", Severity::error, "the last reload failed: " + problem,
         "Repair the file and send SIGHUP. The daemon still uses what it loaded earlier."});
  for (const std::string& path : facts.daemon.changed_files)
    findings.push_back({"reload", Severity::warning, path + " has changed, and awaits a reload",
                        "Send SIGHUP, or use --auto-reload with regular files. The daemon still "
                        "uses what it loaded earlier."});
  for (const std::string& problem : facts.daemon.transfer_problems)
    findings.push_back(
        {"transfer", Severity::warning, problem,
         "`canopy file status GROUP` shows what each host has. Remove the cause, and "
         "send the files again."});
  findings.push_back(assess_disk(facts.files));
  if (facts.gateway)
    for (Finding& finding : assess_gateway(*facts.gateway)) findings.push_back(std::move(finding));
  for (const FarBehindSubscriber& slow : facts.far_behind)
    findings.push_back(
        {"backlog", Severity::warning,
         fmt::format("{} has {} unread messages, the oldest for {} s",
                     slow.group.empty()
                         ? "a subscriber of a restricted group"
                         : fmt::format("the subscriber '{}' of '{}'", slow.name, slow.group),
                     slow.unread, slow.oldest_wait.count()),
         "Speed it up, or share the work in a queue group. `canopy subscribers NAME` shows all "
         "subscribers of a name."});
  assess_settings(facts, findings);
  findings.insert(findings.end(), facts.counted.begin(), facts.counted.end());
  note_postponed("outbound", facts.peers_postponed, "peers", findings);
  note_postponed("durable", facts.logs_postponed, "durable groups", findings);
  assess_logs(facts, findings);
  return {readiness_problem(facts), std::move(findings), one_way_peers(facts)};
}

}  // namespace node
}  // namespace canopy
