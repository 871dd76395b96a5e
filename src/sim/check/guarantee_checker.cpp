#include "sim/check/guarantee_checker.hpp"

#include <algorithm>

#include <fmt/format.h>

#include <canopy/pattern.hpp>

#include "sim/check/client_history.hpp"

namespace canopy::sim {

namespace {

// Without a failure, a quick subscriber has a message this long after its acknowledgement.
constexpr Duration transit_max = std::chrono::seconds(3);

constexpr Duration dead_entry_time_max = std::chrono::seconds(70);

double in_seconds(MonoTime time) {
  return std::chrono::duration<double>(time.time_since_epoch()).count();
}

class GuaranteeChecker {
 public:
  GuaranteeChecker(const ClientHistory& history, DeliveryTally& tally)
      : history_(history), tally_(tally), counted_by_peers_(history.work_counted_lost) {}

  Findings check() {
    std::map<std::string, Team> queue_groups;
    std::map<std::string, Team> groups;
    for (const SubscriberRecord& one : history_.subscribers) {
      check_life(one);
      check_received(one);
      if (!one.queue_group.empty()) {
        queue_groups[one.queue_group].push_back(&one);
        continue;
      }
      groups[one.name].push_back(&one);
      reads_log(one) ? check_log_order(one) : check_order(one);
      check_delivery(one);
    }
    for (const auto& [name, team] : queue_groups) check_work(team, SendKind::publish);
    for (const auto& [name, team] : groups) {
      check_work(team, SendKind::to_one);
      check_requests(team);
    }
    for (const SentRecord& sent : history_.sent) check_completion(sent);
    return findings_;
  }

 private:
  using Team = std::vector<const SubscriberRecord*>;

  // --- Faults ---

  template <class Predicate>
  bool has_fault(MonoTime from, MonoTime until, const Predicate& counts) const {
    return std::ranges::any_of(history_.faults, [&](const FaultRecord& fault) {
      return fault.from <= until && from <= fault.until && std::invoke(counts, fault);
    });
  }

  bool has_failure(MonoTime from, MonoTime until) const {
    return has_fault(from - failure_aftermath, until, &FaultRecord::is_failure);
  }

  bool has(FaultKind kind, MonoTime from, MonoTime until, NodeIndex node = no_node) const {
    return has_fault(from, until, [&](const FaultRecord& fault) {
      return fault.kind == kind && (node == no_node || std::ranges::count(fault.nodes, node) != 0);
    });
  }

  bool goes_down(NodeIndex node, MonoTime from, MonoTime until) const {
    return has(FaultKind::kill, from, until, node) || has(FaultKind::stop, from, until, node);
  }

  static MonoTime due(const SentRecord& sent) {
    return sent.completions == 0 ? never : sent.completed_at + transit_max;
  }

  // Whether its client began to stop, or crashed, before the call had completed.
  bool is_abandoned(const SentRecord& sent) const {
    const auto end = history_.clients_ended.find(sent.client);
    return end != history_.clients_ended.end() && end->second <= sent.completed_at;
  }

  bool is_calm(const SentRecord& sent) const { return !has_failure(sent.sent_at, due(sent)); }

  // When the failures that concern the message have been repaired.
  MonoTime repaired_at(const SentRecord& sent) const {
    MonoTime time = due(sent);
    for (const FaultRecord& fault : history_.faults)
      if (fault.is_failure() && fault.from <= time)
        time = std::max(time, fault.until + failure_aftermath);
    return time;
  }

  // A paused peer does not age its interest table, and returns with the entries of dead peers.
  MonoTime oldest_listed_death(MonoTime now) const {
    MonoTime time = now - dead_entry_time_max;
    for (const FaultRecord& fault : history_.faults)
      if (fault.kind == FaultKind::pause && fault.until >= now - dead_entry_time_max)
        time = std::min(time, fault.from - dead_entry_time_max);
    return time;
  }

  // A gateway that has stopped in an orderly way takes its logs along.
  bool lacks_storage(MonoTime from, MonoTime until) const {
    return std::ranges::any_of(history_.gateways, [&](NodeIndex gateway) {
      return goes_down(gateway, from - failure_aftermath, until) ||
             has(FaultKind::start, from - transit_max, until, gateway);
    });
  }

  // failures.md: a restricted group needs a majority, and the smallest rings have four peers.
  bool may_lack_majority(const SentRecord& sent) const {
    const auto is_final = [&](const FaultRecord& fault) {
      return (fault.kind == FaultKind::kill || fault.kind == FaultKind::stop) &&
             !has(FaultKind::start, fault.from, sent.completed_at, fault.nodes.front());
    };
    return !group(sent.name).admitted.empty() &&
           error_cause(sent.error) == ErrorCause::out_of_reach &&
           std::ranges::count_if(history_.faults, is_final) >= 2;
  }

  // --- Who is to get what ---

  const GroupRecord& group(const std::string& name) const {
    const auto found = history_.groups.find(name);
    return found == history_.groups.end() ? only_joined_ : found->second;
  }

  bool reads_log(const SubscriberRecord& one) const {
    return one.queue_group.empty() && group(one.name).mode == GroupMode::durable &&
           !one.is_live_only;
  }

  bool is_for_log(const SentRecord& sent) const {
    return sent.kind == SendKind::publish &&
           std::ranges::any_of(history_.groups, [&](const auto& log) {
             return log.second.mode == GroupMode::durable &&
                    (log.first == sent.name || pattern_matches(log.second.subjects, sent.name));
           });
  }

  bool matches(const SubscriberRecord& one, const SentRecord& sent) const {
    if (sent.kind == SendKind::to_one || sent.kind == SendKind::request)
      return one.name == sent.name && one.queue_group.empty() && one.takes_to_one;
    const bool may_be_stored = sent.stored_at != 0 || !sent.acknowledged();
    const bool gets_subjects = reads_log(one) || (!one.queue_group.empty() && may_be_stored);
    return pattern_matches(one.name, sent.name) ||
           (gets_subjects && pattern_matches(group(one.name).subjects, sent.name));
  }

  bool is_admitted(const SubscriberRecord& one, const std::string& name) const {
    const std::set<NodeIndex>& admitted = group(name).admitted;
    return admitted.empty() || (admitted.contains(one.node) && !one.is_remote);
  }

  bool wants(const SubscriberRecord& one, const SentRecord& sent) const {
    return one.joined_at != never && (one.replays || one.joined_at < sent.sent_at) &&
           sent.sent_at < one.ended_at && matches(one, sent) && is_admitted(one, sent.name);
  }

  // --- The rule ---

  void check_delivery(const SubscriberRecord& one) {
    std::vector<bool> got(history_.sent.size());
    for (const ReceivedRecord& received : one.received) got[received.number] = true;
    std::vector<LossRecord> reports = one.losses;
    std::uint64_t lacking = 0;
    for (std::size_t number = got.size(); number-- > 0;) {
      const SentRecord& sent = history_.sent[number];
      const bool has_it = got[number];
      lacking += !has_it && (one.replays || due(sent) > one.asked_at) && matches(one, sent);
      if (sent.kind != SendKind::publish || !sent.acknowledged() || !wants(one, sent)) continue;
      const bool lags = one.is_slow || one.has_resumed || reads_log(one);
      if (has_it) {
        ++tally_.delivered;
      } else if (!reads_log(one) && is_told(reports, one, sent, lags)) {
        ++tally_.told;
      } else if (one.ended_at != never && (lags || one.ended_at < repaired_at(sent))) {
        ++tally_.not_judged;
      } else if (is_exempt(one, sent)) {
        ++tally_.exempt;
      } else if (reads_log(one) ? has_expired(one, sent) : take_count(reports, sent)) {
        ++tally_.counted;
      } else {
        find(one, "was not told that it lacks " + describe(sent));
      }
    }
    std::uint64_t reported = 0;
    for (const LossRecord& loss : one.losses) reported += loss.count;
    if (reported > lacking && !has_failure(one.asked_at, one.losses.back().at))
      find(one, fmt::format("was told of {} losses, but lacks only {}", reported, lacking));
  }

  bool has_expired(const SubscriberRecord& one, const SentRecord& sent) const {
    if (group(one.name).bytes_max == 0 || sent.stored_at == 0) return false;
    const auto has_earlier = [&](const ReceivedRecord& received) {
      return received.position.sequence < sent.stored_at;
    };
    if (one.replays && std::ranges::none_of(one.received, has_earlier)) return true;
    return std::ranges::any_of(one.losses, [&](const LossRecord& gap) {
      return gap.first <= sent.stored_at && sent.stored_at < gap.first + gap.count;
    });
  }

  bool is_told(const std::vector<LossRecord>& reports, const SubscriberRecord& one,
               const SentRecord& sent, bool lags) {
    return std::ranges::any_of(reports, [&](const LossRecord& report) {
      // message.hpp: a gap has no known end if it spans a change of epoch, which a stop causes.
      const bool spans_handover = report.first != 0 && report.cause == LossCause::slow_subscriber &&
                                  has(FaultKind::stop, one.asked_at, report.at);
      return report.count == 0 && report.at >= sent.sent_at &&
             (has_failure(sent.sent_at, lags ? report.at : due(sent)) || spans_handover ||
              (report.cause == LossCause::not_subscribed && one.has_resumed));
    });
  }

  // The latest message must come first, because the fewest reports can cover it.
  static bool take_count(std::vector<LossRecord>& reports, const SentRecord& sent) {
    const auto report = std::ranges::find_if(reports, [&](const LossRecord& counted) {
      return counted.count != 0 && counted.at >= sent.sent_at;
    });
    if (report == reports.end()) return false;
    if (--report->count == 0) reports.erase(report);
    return true;
  }

  bool is_exempt(const SubscriberRecord& one, const SentRecord& sent) const {
    if (is_calm(sent)) return false;
    // storage.md, Unknown logs: a publisher may not know of the log, and then gets no position.
    if (reads_log(one))
      return sent.stored_at == 0 && (has_just_started(sent) || is_first_use_in_cut(sent));
    // failures.md: a publisher has missed a pattern, and stops before it learns of it.
    if ((one.name != sent.name || !one.queue_group.empty()) &&
        goes_down(sent.node, sent.sent_at, repaired_at(sent)))
      return true;
    // failures.md: a temporary root's side is lost before the partition heals. A peer of that side
    // that neither has the group's tree nor has published cannot tell of the message.
    const auto knows_of_it = [&](NodeIndex node) {
      return node == sent.node || std::ranges::count(sent.answered_by, node) != 0 ||
             std::ranges::any_of(history_.subscribers, [&](const SubscriberRecord& other) {
               return other.node == node && other.name == sent.name && other.queue_group.empty();
             });
    };
    return has_fault(sent.sent_at - failure_aftermath, due(sent), [&](const FaultRecord& cut) {
      return cut.kind == FaultKind::cut && std::ranges::count(cut.nodes, sent.node) != 0 &&
             std::ranges::all_of(cut.nodes, [&](NodeIndex node) {
               return goes_down(node, cut.from, repaired_at(sent)) || !knows_of_it(node);
             });
    });
  }

  bool has_just_started(const SentRecord& sent) const {
    return has(FaultKind::start, sent.sent_at - failure_aftermath, sent.sent_at, sent.node);
  }

  bool is_first_use_in_cut(const SentRecord& sent) const {
    const auto was_stored_before = [&](const SentRecord& other) {
      return other.node == sent.node && other.stored_at != 0 && other.completed_at < sent.sent_at;
    };
    return group(sent.name).mode == GroupMode::durable &&
           has(FaultKind::cut, sent.sent_at, sent.completed_at, sent.node) &&
           std::ranges::none_of(history_.sent, was_stored_before);
  }

  // --- Shared work ---

  void check_work(const Team& team, SendKind kind) {
    std::map<std::size_t, std::vector<MonoTime>> taken;
    std::vector<LossRecord> reports;
    for (const SubscriberRecord* one : team) {
      for (const ReceivedRecord& job : one->received) taken[job.number].push_back(job.at);
      if (kind == SendKind::publish)
        reports.insert(reports.end(), one->losses.begin(), one->losses.end());
    }
    std::ranges::stable_sort(reports, {}, &LossRecord::at);
    for (std::size_t number = history_.sent.size(); number-- > 0;) {
      const SentRecord& sent = history_.sent[number];
      if (sent.kind != kind) continue;
      const std::vector<MonoTime>& times = taken[number];
      if (times.size() > 1 && !may_run_twice(sent, std::ranges::max(times)))
        find(*team.front(), "and its fellows took more than one copy of " + describe(sent));
      if (!sent.acknowledged()) continue;
      const SubscriberRecord* longest = nullptr;
      for (const SubscriberRecord* one : team)
        if (wants(*one, sent) && (!longest || one->ended_at > longest->ended_at)) longest = one;
      if (!times.empty()) {
        ++tally_.delivered;
      } else if (longest) {
        check_lost_job(team, *longest, sent, reports);
      }
    }
  }

  // delivery.md: so may a job that is in transit when a stopping peer passes its work on, and one
  // whose worker has crashed.
  bool may_run_twice(const SentRecord& sent, MonoTime until) const {
    const auto is_meanwhile = [&](MonoTime time) { return sent.sent_at <= time && time <= until; };
    return sent.may_repeat || has_failure(sent.sent_at, until) ||
           has(FaultKind::stop, sent.sent_at, until) ||
           std::ranges::any_of(history_.client_crashes, is_meanwhile);
  }

  void check_lost_job(const Team& team, const SubscriberRecord& longest, const SentRecord& sent,
                      std::vector<LossRecord>& reports) {
    const auto died_with_it = [&](const SubscriberRecord* one) {
      // A client that comes back warns of the jobs that its daemon held.
      const bool never_returned = one->is_client && one->ended_at != never &&
                                  has(FaultKind::kill, sent.sent_at, one->ended_at, one->node);
      return never_returned || one->died_with.contains(number_of(sent));
    };
    // workers.md: a crash loses the jobs that a peer is handing back too.
    const auto died_handing_back = [&](const SubscriberRecord* one) {
      if (one->ended_at == never || one->ended_at < sent.sent_at) return false;
      const bool stopped = has(FaultKind::stop, one->ended_at, one->ended_at, one->node);
      return has(FaultKind::kill, one->ended_at + Duration(1), one->ended_at + failure_aftermath,
                 stopped ? no_node : one->node);
    };
    // A client's worker that may drop jobs can end before its daemon's report has reached it. If it
    // ends or moves during a cut, the daemon goes on taking jobs until it notices.
    const auto left_reports_unread = [&](const SubscriberRecord* one) {
      if (!one->is_client || !one->may_drop) return false;
      if (one->has_resumed && matches(*one, sent) &&
          has(FaultKind::cut, sent.sent_at - dead_entry_time_max, sent.sent_at))
        return true;
      if (one->ended_at == never) return false;
      const bool is_unnoticed = has(FaultKind::cut, one->ended_at, one->ended_at, one->node) &&
                                sent.sent_at < one->ended_at + dead_entry_time_max;
      return wants(*one, sent) || (is_unnoticed && matches(*one, sent));
    };
    // failures.md: so are the jobs that a publisher's peer keeps for a worker that was away.
    const bool died_waiting =
        longest.has_resumed &&
        has(FaultKind::kill, sent.completed_at, sent.completed_at + dead_entry_time_max, sent.node);
    if (std::ranges::any_of(team, died_with_it)) {
      ++tally_.exempt;
    } else if (longest.ended_at != never) {
      ++tally_.not_judged;
    } else if (is_told(reports, longest, sent, true)) {
      ++tally_.told;
    } else if (std::ranges::any_of(team, died_handing_back) || died_waiting ||
               is_exempt(longest, sent)) {
      ++tally_.exempt;
    } else if (take_count(reports, sent)) {
      ++tally_.counted;
    } else if (counted_by_peers_ != 0 && has_failure(sent.sent_at, never)) {
      --counted_by_peers_;
      ++tally_.counted;
    } else if (std::ranges::any_of(team, left_reports_unread)) {
      ++tally_.not_judged;
    } else {
      find(longest, "and its fellows were not told that they lack " + describe(sent));
    }
  }

  void check_requests(const Team& team) {
    std::map<std::size_t, std::multiset<NodeIndex>> takers;
    for (const SubscriberRecord* one : team)
      for (const ReceivedRecord& got : one->received) takers[got.number].insert(got.node);
    for (const SentRecord& sent : history_.sent) {
      if (sent.kind < SendKind::request || sent.name != team.front()->name) continue;
      const std::multiset<NodeIndex>& nodes = takers[number_of(sent)];
      for (const NodeIndex node : sent.answered_by)
        if (!nodes.contains(node)) find(describe(sent) + " has a reply from a peer that lacks it");
      if (may_run_twice(sent, due(sent)) || is_abandoned(sent)) continue;
      if (sent.kind == SendKind::request) {
        const bool declined = std::ranges::any_of(team, [&](const SubscriberRecord* one) {
          return nodes.contains(one->node) && sent.sent_at <= one->ended_at &&
                 one->ended_at <= sent.completed_at;
        });
        if (nodes.size() > 1 && !declined) find(describe(sent) + " was taken twice");
        continue;
      }
      for (const SubscriberRecord* one : team) {
        if (one->responds && !one->is_slow && !one->has_resumed && wants(*one, sent) &&
            one->ended_at > due(sent) && std::ranges::count(sent.answered_by, one->node) == 0)
          find(*one, "is not among the replies to " + describe(sent));
      }
    }
  }

  // --- What a subscriber may see ---

  void check_life(const SubscriberRecord& one) {
    // storage.md, Unknown logs: one side of a partition may not know that the group is durable.
    if (one.is_live_only && one.queue_group.empty() && group(one.name).mode == GroupMode::durable &&
        one.asked_at > group(one.name).created_at && !has_failure(one.asked_at, one.joined_at))
      find(one, "does not read the log");
    if (one.joined_at == never && one.ended_at == never) find(one, "never finished joining");
    if (one.error && !has_failure(one.asked_at, one.ended_at) && is_admitted(one, one.name) &&
        !goes_down(one.node, one.asked_at, one.ended_at) &&
        !(reads_log(one) && lacks_storage(one.asked_at, one.ended_at)))
      find(one, "was ended: " + one.error.message());
    for (const LossRecord& loss : one.losses) {
      if (!is_explained(one, loss)) {
        find(one, fmt::format("was told of a loss without a reason at {:.3f} s: count {}, cause {}",
                              in_seconds(loss.at), loss.count, static_cast<int>(loss.cause)));
      }
    }
  }

  bool is_explained(const SubscriberRecord& one, const LossRecord& loss) const {
    if (reads_log(one)) return loss.cause == LossCause::expired && group(one.name).bytes_max != 0;
    // Counts of members stay uncertain for a minute, which can raise a false alarm.
    if (has_failure(one.asked_at - failure_aftermath, loss.at)) return true;
    if (loss.cause == LossCause::slow_subscriber) return one.may_drop;
    if (loss.cause == LossCause::congestion && one.is_unawaited) return true;
    if (one.has_resumed && loss.cause == LossCause::not_subscribed) return true;
    // failures.md: a message from just before the join cannot be told from one that is owed.
    if (loss.count == 0 && has_fault(one.asked_at, one.joined_at + std::chrono::seconds(1),
                                     [&](const FaultRecord& fault) {
                                       return fault.kind == FaultKind::stop &&
                                              fault.from >= one.asked_at;
                                     }))
      return true;
    // logs.md: a client has repeated a message that its stopping daemon had stored, and may not
    // have passed on to the patterns and queue groups.
    const auto is_stored_repeat = [&](const SentRecord& sent) {
      return sent.may_repeat && sent.stored_at != 0 && matches(one, sent) &&
             (one.name != sent.name || !one.queue_group.empty()) && sent.sent_at <= loss.at &&
             one.asked_at <= sent.completed_at;
    };
    if (loss.count == 0 && std::ranges::any_of(history_.sent, is_stored_repeat)) return true;
    // A client's last worker learns of the jobs that nobody has taken over from it.
    if (one.is_client && !one.queue_group.empty() && loss.count != 0 && one.ended_at <= loss.at)
      return true;
    // Its own peer has stopped before it had caught up, or has discarded its work.
    return has(FaultKind::stop, one.asked_at, loss.at,
               one.has_resumed && one.is_slow ? no_node : one.node);
  }

  void check_received(const SubscriberRecord& one) {
    std::vector<bool> got(history_.sent.size());
    for (const ReceivedRecord& received : one.received) {
      const SentRecord& sent = history_.sent.at(received.number);
      // One that was live only may have resumed at a peer where it reads the log.
      const bool may_be_from_log = one.has_resumed && one.queue_group.empty() &&
                                   sent.kind == SendKind::publish &&
                                   pattern_matches(group(one.name).subjects, sent.name);
      if (!matches(one, sent) && !may_be_from_log)
        find(one, "has not subscribed to " + describe(sent));
      // One side of a partition may not know the group at all.
      if (!is_admitted(one, sent.name) &&
          !has(FaultKind::cut, sent.sent_at - failure_aftermath, due(sent)))
        find(one, "has no right to " + describe(sent));
      if (got[received.number] && sent.kind == SendKind::publish && one.queue_group.empty() &&
          (reads_log(one) || (!has_failure(sent.sent_at, received.at) && !sent.may_repeat)))
        find(one, "got a second copy of " + describe(sent));
      got[received.number] = true;
    }
  }

  bool keeps_order(const SubscriberRecord& one, const SentRecord& sent) const {
    if (sent.kind != SendKind::publish || !is_calm(sent) || !wants(one, sent) || sent.may_repeat)
      return false;
    // Publishers have forgotten a pattern that returns late, so they change paths as for a new one.
    const auto precedes = [&](MonoTime joined_at) {
      return sent.sent_at <= joined_at && joined_at <= due(sent);
    };
    if (one.name != sent.name && std::ranges::any_of(one.late_returns, precedes)) return false;
    if (one.name != sent.name || group(sent.name).mode == GroupMode::ordered) return true;
    return history_.trees_keep_shape &&
           !has_fault(sent.sent_at - failure_aftermath, due(sent), [](auto&) { return true; });
  }

  // A created group has an order of its own. All other names share the pattern's. On routes, each
  // sender of a peer is a publisher.
  void check_order(const SubscriberRecord& one) {
    std::map<std::tuple<NodeIndex, std::size_t, std::uint64_t, const GroupRecord*>, std::size_t>
        latest;
    std::map<std::string, std::pair<std::uint64_t, std::uint64_t>> reached;  // by name
    for (const ReceivedRecord& received : one.received) {
      const SentRecord& sent = history_.sent[received.number];
      if (!keeps_order(one, sent)) continue;
      const std::uint64_t sender = one.is_native ? 0 : sent.sender;
      const std::size_t before = std::exchange(
          latest[{sent.node, sent.client, sender, &group(sent.name)}], received.number);
      // A publish that failed with its process may still wait at the root after a restart.
      if (before > received.number &&
          !(sent.error && goes_down(sent.node, sent.sent_at, history_.sent[before].sent_at)))
        find(one, "got a later message before " + describe(sent));
      if (group(sent.name).mode != GroupMode::ordered || one.name != sent.name) continue;
      if (received.position.epoch == 0 && sent.sent_at < group(sent.name).created_at) continue;
      const std::pair position(received.position.epoch, received.position.sequence);
      if (std::exchange(reached[sent.name], position) >= position || !agrees(sent.name, received))
        find(one, "has a wrong position for " + describe(sent));
    }
  }

  // No failure excuses anything here.
  void check_log_order(const SubscriberRecord& one) {
    std::map<std::pair<NodeIndex, std::size_t>, std::size_t> latest;
    std::uint64_t next = 0;
    for (const ReceivedRecord& received : one.received) {
      const SentRecord& sent = history_.sent[received.number];
      if (sent.kind != SendKind::publish) continue;
      for (const LossRecord& gap : one.losses)
        if (gap.first == next) next += gap.count;
      const std::uint64_t position = received.position.sequence;
      const bool has_position = sent.acknowledged() && sent.stored_at != 0;
      if ((next != 0 && position != next) || (has_position && sent.stored_at != position) ||
          !agrees(one.name, received))
        find(one, fmt::format("expected #{}, and got #{}, {}, acknowledged as #{}", next, position,
                              describe(sent), sent.stored_at));
      next = position + 1;
      if (sent.acknowledged() && sent.name == one.name &&
          std::exchange(latest[{sent.node, sent.client}], received.number) > received.number)
        find(one, "got a later message before " + describe(sent));
    }
  }

  // Whether all subscribers have the same message at this position.
  bool agrees(const std::string& name, const ReceivedRecord& received) {
    const auto [epoch, sequence] = received.position;
    return placed_.try_emplace({name, epoch, sequence}, received.number).first->second ==
           received.number;
  }

  // --- What a sender may see ---

  // Whether it had a backlog of seconds when the sender stopped waiting for room.
  bool was_behind(const SubscriberRecord& one, const SentRecord& sent) const {
    return one.is_slow && std::ranges::any_of(one.received, [&](const ReceivedRecord& got) {
             return got.at > sent.completed_at &&
                    history_.sent[got.number].sent_at < sent.completed_at - transit_max;
           });
  }

  void check_completion(const SentRecord& sent) {
    if (sent.completions > 1) find(describe(sent) + " completed twice");
    if (goes_down(sent.node, sent.sent_at, sent.completed_at)) return;
    if (is_abandoned(sent)) return;
    if (sent.completions == 0) return find(describe(sent) + " never completed");
    if (!sent.error || sent.error == errc::cancelled || !is_calm(sent)) return;
    if (is_for_log(sent) && lacks_storage(sent.sent_at, sent.completed_at)) return;
    if (may_lack_majority(sent)) return;
    if (!sent.waits && sent.error == errc::no_member) return;
    // Nobody can tell whether a queue member took the message just before its peer stopped.
    const auto stopped_meanwhile = [&](const SubscriberRecord& one) {
      return !one.queue_group.empty() && matches(one, sent) &&
             has(FaultKind::stop, sent.sent_at - transit_max, sent.completed_at, one.node);
    };
    if (sent.error == errc::timed_out &&
        std::ranges::any_of(history_.subscribers, stopped_meanwhile))
      return;
    // A dead queue member stays in the interest table for longer than other repairs take.
    const auto died_lately = [&](const SubscriberRecord& one) {
      return !one.queue_group.empty() && matches(one, sent) &&
             has(FaultKind::kill, oldest_listed_death(sent.sent_at), sent.sent_at, one.node);
    };
    if ((sent.error == errc::timed_out || sent.error == errc::no_member) &&
        std::ranges::any_of(history_.subscribers, died_lately))
      return;
    const bool is_wanted = std::ranges::any_of(history_.subscribers, [&](const auto& one) {
      return wants(one, sent) && one.ended_at > sent.completed_at && !one.has_resumed &&
             (sent.kind == SendKind::publish || !was_behind(one, sent)) &&
             (sent.kind < SendKind::request || (one.responds && !one.may_drop));
    });
    // delivery.md: a job fails if its last worker leaves and no other comes.
    const auto left_meanwhile = [&](const SubscriberRecord& one) {
      const Duration listed =
          one.takes_to_one || !one.is_native ? transit_max : dead_entry_time_max;  // if it resumes
      const bool has_left =
          sent.sent_at - listed <= one.ended_at && one.ended_at <= sent.completed_at;
      const bool returns_late = !one.late_returns.empty() && one.late_returns.back() > sent.sent_at;
      return !one.queue_group.empty() && matches(one, sent) && (has_left || returns_late);
    };
    const bool has_no_receiver = sent.error == errc::no_such_group ||
                                 (sent.error == errc::no_member &&
                                  std::ranges::any_of(history_.subscribers, left_meanwhile));
    if (is_wanted || (sent.kind == SendKind::publish && !has_no_receiver))
      find(describe(sent) + " failed: " + sent.error.message());
  }

  // --- Findings ---

  std::size_t number_of(const SentRecord& sent) const {
    return static_cast<std::size_t>(&sent - history_.sent.data());
  }

  std::string describe(const SentRecord& sent) const {
    constexpr std::array kinds{"message", "to-one message", "request", "request to all"};
    return fmt::format("{} {} from node {} to '{}' at {:.3f} s",
                       kinds.at(static_cast<std::size_t>(sent.kind)), number_of(sent), sent.node,
                       sent.name, in_seconds(sent.sent_at));
  }

  // One finding for each subscriber is enough.
  void find(const SubscriberRecord& one, const std::string& what) {
    if (std::exchange(last_blamed_, &one) == &one) return;
    std::size_t index = 0;
    while (&history_.subscribers[index] != &one) ++index;
    find(fmt::format("{} {} of '{}' at node {} {}",
                     one.queue_group.empty() ? "subscriber" : "queue member", index, one.name,
                     one.node, what));
  }

  void find(std::string what) {
    if (findings_.size() < 10) findings_.push_back(std::move(what));
  }

  const ClientHistory& history_;
  DeliveryTally& tally_;
  const GroupRecord only_joined_;
  std::uint64_t counted_by_peers_;
  std::map<std::tuple<std::string, std::uint64_t, std::uint64_t>, std::size_t> placed_;
  const SubscriberRecord* last_blamed_ = nullptr;
  Findings findings_;
};

}  // namespace

DeliveryTally& DeliveryTally::operator+=(const DeliveryTally& other) {
  delivered += other.delivered;
  counted += other.counted;
  told += other.told;
  exempt += other.exempt;
  not_judged += other.not_judged;
  promised += other.promised;
  return *this;
}

Findings check_guarantees(const ClientHistory& history, DeliveryTally& tally) {
  return GuaranteeChecker(history, tally).check();
}

}  // namespace canopy::sim
