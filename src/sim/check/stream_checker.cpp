#include "sim/check/stream_checker.hpp"

#include <algorithm>
#include <ranges>
#include <utility>

#include <fmt/format.h>

#include <canopy/pattern.hpp>

#include "sim/check/client_history.hpp"

namespace canopy::sim {
namespace {

constexpr Duration promised_outage_max = std::chrono::seconds(20);
// Failures that follow each other within this time count as one outage.
constexpr Duration recovery_time_min = std::chrono::seconds(5);
// Other peers have heard of a subscription within this time.
constexpr Duration announcement_time = std::chrono::seconds(1);

bool is_outage(const FaultRecord& fault) { return fault.kind > FaultKind::kill; }

// The faults are in the order in which they began.
bool has_long_outage(const ClientHistory& history) {
  MonoTime from = {};
  MonoTime until = MonoTime::min();
  for (const FaultRecord& fault : history.faults) {
    if (!is_outage(fault)) continue;
    if (fault.from - recovery_time_min > until) from = fault.from;
    until = std::max(until, fault.until);
    if (until - from > promised_outage_max) return true;
  }
  return false;
}

// Judges one subscriber. It reports only the first breach of each rule.
class StreamChecker {
 public:
  StreamChecker(const ClientHistory& history, std::size_t index, Findings& findings)
      : history_(history),
        index_(index),
        one_(history.subscribers[index]),
        findings_(findings),
        copies_(history.sent.size()) {
    for (const ReceivedRecord& received : one_.received) ++copies_.at(received.number);
  }

  void check(DeliveryTally& tally) {
    const bool is_pattern = looks_like_pattern(one_.name);
    if (!one_.queue_group.empty() || (!is_pattern && !is_best_effort(one_.name))) return;
    check_repeats();
    if (keeps_order(is_pattern)) check_order();
    check_counts();
    if (!is_covered()) return;
    check_losses(tally);
    check_reports();
  }

 private:
  const GroupRecord* created(const std::string& name) const {
    const auto found = history_.groups.find(name);
    return found == history_.groups.end() ? nullptr : &found->second;
  }

  bool is_best_effort(const std::string& name) const {
    const GroupRecord* group = created(name);
    return !group || group->mode == GroupMode::best_effort;
  }

  bool matches(const SentRecord& sent) const { return pattern_matches(one_.name, sent.name); }

  // Whether the message is part of a best-effort stream whose publisher's daemon has not ended.
  bool is_in_live_stream(const SentRecord& sent) const {
    return sent.kind == SendKind::publish && !sent.may_repeat && is_best_effort(sent.name) &&
           !has_stream_ended(sent);
  }

  bool has_stream_ended(const SentRecord& sent) const {
    const auto ends_it = [&](const FaultRecord& fault) {
      return (fault.kind == FaultKind::kill || fault.kind == FaultKind::stop) &&
             fault.nodes.front() == sent.node && fault.until >= sent.sent_at;
    };
    return std::ranges::any_of(history_.faults, ends_it);
  }

  bool is_owed(const SentRecord& sent) const {
    const GroupRecord* group = created(sent.name);
    return sent.acknowledged() && sent.sent_at > one_.joined_at && matches(sent) &&
           (!group || group->admitted.empty()) && is_in_live_stream(sent);
  }

  // A subscription that is made during an outage, or at most `margin` before it, has no past.
  bool has_joined_in_outage(const SubscriberRecord& subscriber, Duration margin = {}) const {
    return std::ranges::any_of(history_.faults, [&](const FaultRecord& fault) {
      return fault.is_failure() && fault.from <= subscriber.joined_at + margin &&
             fault.until + failure_aftermath >= subscriber.asked_at;
    });
  }

  // failures.md: an outage can reorder the first messages of a filter, and those of a busy name
  // that changes between its tree and its routes.
  bool keeps_order(bool is_pattern) const {
    if (one_.is_native) return !is_pattern || !has_joined_in_outage(one_);
    return !has_joined_in_outage(one_) &&
           !(history_.diverts_routes && std::ranges::any_of(history_.faults, is_outage));
  }

  // failures.md: publishers may have missed a subscription that began around an outage.
  bool may_be_overtaken(MonoTime time) const {
    const bool has_failure = std::ranges::any_of(history_.faults, [&](const FaultRecord& fault) {
      return fault.is_failure() && fault.from <= time;
    });
    return has_failure &&
           std::ranges::any_of(history_.subscribers, [&](const SubscriberRecord& other) {
             const bool has_filter =
                 looks_like_pattern(other.name) || !other.is_native || !other.queue_group.empty();
             const bool overlaps =
                 pattern_matches(other.name, one_.name) || looks_like_pattern(one_.name);
             const bool shares_entry = other.node == one_.node && other.name == one_.name;
             return (has_filter || shares_entry) && overlaps && other.asked_at <= time &&
                    ((has_filter && other.has_resumed) ||
                     has_joined_in_outage(other, announcement_time));
           });
  }

  bool is_warning_of_overtaking(const LossRecord& loss) const {
    const bool is_own_entry =
        loss.cause == LossCause::peer_failure && has_joined_in_outage(one_, announcement_time);
    return loss.count == 0 && (loss.cause == LossCause::not_subscribed || is_own_entry) &&
           may_be_overtaken(loss.at);
  }

  // failures.md: a filter that begins while this subscriber's peer is silent can hide its group.
  bool is_hidden_by_filter(const SentRecord& sent) const {
    const auto hides = [&](const SubscriberRecord& other) {
      const auto silences = [&](const FaultRecord& fault) {
        return is_outage(fault) && fault.from <= other.joined_at && other.asked_at <= fault.until;
      };
      return looks_like_pattern(other.name) && pattern_matches(other.name, sent.name) &&
             other.asked_at <= sent.sent_at && std::ranges::any_of(history_.faults, silences);
    };
    const auto warns = [&](const LossRecord& loss) {
      return loss.at >= sent.sent_at && is_warning_of_overtaking(loss);
    };
    return std::ranges::any_of(one_.losses, warns) &&
           std::ranges::any_of(history_.subscribers, hides);
  }

  // Whether the manual promises every message to this subscriber.
  bool is_covered() const {
    const bool has_stayed = one_.ended_at == never && one_.late_returns.empty();
    return has_stayed && !one_.may_drop && !one_.is_unawaited &&
           (one_.is_native || !one_.has_resumed) && !has_long_outage(history_) &&
           !has_joined_in_outage(one_);
  }

  void check_repeats() {
    for (std::size_t number = 0; number < copies_.size(); ++number) {
      if (copies_[number] > 1 && is_in_live_stream(history_.sent[number]))
        return find("repeat", describe(number));
    }
  }

  // A created group has an order of its own, and all other names of a pattern share one.
  void check_order() {
    using Stream = std::tuple<NodeIndex, std::size_t, std::uint64_t, const GroupRecord*>;
    std::map<Stream, std::size_t> latest;
    for (const ReceivedRecord& received : one_.received) {
      const SentRecord& sent = history_.sent[received.number];
      if (!is_owed(sent) || copies_[received.number] > 1) continue;
      const std::uint64_t sender = one_.is_native ? 0 : sent.sender;
      const Stream stream{sent.node, sent.client, sender, created(sent.name)};
      const std::size_t before = std::exchange(latest[stream], received.number);
      if (before > received.number)
        return find("order",
                    fmt::format("{} came after {}", describe(received.number), describe(before)));
    }
  }

  void check_counts() {
    // delivery.md: a count can be too high if a publisher's daemon ends amid other failures.
    const auto is_kill = [](const FaultRecord& fault) { return fault.kind == FaultKind::kill; };
    if (history_.faults.size() > 1 && std::ranges::any_of(history_.faults, is_kill) &&
        std::ranges::any_of(history_.sent, [this](const SentRecord& sent) {
          return matches(sent) && !is_in_live_stream(sent);
        }))
      return;
    // A subscriber also gets the older messages that its peer is still fetching after an outage.
    MonoTime earliest = one_.asked_at;
    for (const FaultRecord& fault : std::views::reverse(history_.faults)) {
      if (fault.is_failure() && fault.until + recovery_time_min >= earliest)
        earliest = std::min(earliest, fault.from);
    }
    std::uint64_t lacking = 0;
    for (std::size_t number = 0; number < copies_.size(); ++number) {
      const SentRecord& sent = history_.sent[number];
      const bool may_be_for_it = sent.completed_at > earliest - recovery_time_min;
      if (copies_[number] == 0 && may_be_for_it && matches(sent)) ++lacking;
    }
    std::uint64_t counted = 0;
    for (const LossRecord& loss : one_.losses) counted += loss.count;
    if (counted > lacking)
      find("count", fmt::format("{} losses were reported, but it lacks {}", counted, lacking));
  }

  void check_losses(DeliveryTally& tally) {
    std::vector<std::size_t> lost;
    for (std::size_t number = 0; number < copies_.size(); ++number) {
      if (!is_owed(history_.sent[number])) continue;
      ++tally.promised;
      if (copies_[number] == 0 && !is_hidden_by_filter(history_.sent[number]))
        lost.push_back(number);
    }
    if (!lost.empty())
      find("loss", fmt::format("it lacks {}, first {}", lost.size(), describe(lost.front())));
  }

  // A report needs a message that may have been lost.
  void check_reports() {
    for (const LossRecord& loss : one_.losses) {
      const auto may_explain = [&](const SentRecord& sent) {
        // A root cannot know whether a daemon that had sent only requests has published since.
        const bool may_be_lost =
            sent.kind == SendKind::publish ? !is_in_live_stream(sent) : has_stream_ended(sent);
        return may_be_lost && matches(sent) && sent.sent_at <= loss.at;
      };
      if (std::ranges::any_of(history_.sent, may_explain)) continue;
      if (is_warning_of_overtaking(loss)) continue;
      return find("report", fmt::format("count {}, cause {}, at {}", loss.count,
                                        static_cast<int>(loss.cause), seconds_of(loss.at)));
    }
  }

  static std::string seconds_of(MonoTime time) {
    return fmt::format("{:.3f} s", std::chrono::duration<double>(time.time_since_epoch()).count());
  }

  std::string describe(std::size_t number) const {
    const SentRecord& sent = history_.sent[number];
    return fmt::format("message {} from node {} to '{}' at {}", number, sent.node, sent.name,
                       seconds_of(sent.sent_at));
  }

  void find(std::string_view rule, const std::string& what) {
    findings_.push_back(fmt::format("{}: subscriber {} of '{}' at node {}: {}", rule, index_,
                                    one_.name, one_.node, what));
  }

  const ClientHistory& history_;
  const std::size_t index_;
  const SubscriberRecord& one_;
  Findings& findings_;
  std::vector<unsigned> copies_;  // How often the subscriber has got each message.
};

}  // namespace

Findings check_streams(const ClientHistory& history, DeliveryTally& tally) {
  Findings findings;
  for (std::size_t index = 0; index < history.subscribers.size(); ++index)
    StreamChecker(history, index, findings).check(tally);
  return findings;
}

}  // namespace canopy::sim
