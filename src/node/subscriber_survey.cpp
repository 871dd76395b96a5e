#include "node/subscriber_survey.hpp"

#include <algorithm>
#include <ranges>

#include <canopy/pattern.hpp>

#include "node/census_lists.hpp"
#include "node/convert/replay_text.hpp"
#include "overlay/channel/pending_batch.hpp"
#include "overlay/durable/bridge_progress.hpp"

namespace canopy::node {
namespace {

using boost::system::error_code;
using Row = durable::Subscriber;

constexpr std::size_t concurrent_lists_max = 16;
// A peer or log that has not answered by then is named as missing.
constexpr Duration list_answer_timeout = std::chrono::milliseconds(1500);
// The age of a consumer's backlog takes a read of its log.
constexpr std::size_t age_reads_max = 64;

Row::Kind kind_of(const Follower& follower) {
  const detail::SubscriptionState& subscription = follower.subscription();
  const JoinOptions& options = subscription.options();
  if (subscription.feeds_bridge) return Row::BRIDGE;
  if (!options.consumer.empty()) return Row::CONSUMER;
  if (!options.queue_group.empty()) return Row::QUEUE_GROUP;
  if (follower.reader) return Row::READER;
  return options.pattern && looks_like_pattern(subscription.group().name) ? Row::PATTERN
                                                                          : Row::SUBSCRIBER;
}

// Which rights must admit the subscriber to the name. It has none if it does not want the name.
std::optional<Row::Check> check_for(const Follower& follower,
                                    const durable::SubscriberRequest& request) {
  const detail::SubscriptionState& subscription = follower.subscription();
  const JoinOptions& options = subscription.options();
  const std::string& own = subscription.group().name;
  if (subscription.group().creator != request.creator()) return std::nullopt;
  if (follower.reader && own != request.name()) {
    const bool takes_name =
        std::ranges::contains(request.logs(), own) && !follower.reader->skips(request.name());
    return takes_name ? std::optional(Row::TOKEN) : std::nullopt;
  }
  const bool is_pattern = options.pattern && looks_like_pattern(own);
  if (is_pattern ? !pattern_matches(own, request.name()) : own != request.name())
    return std::nullopt;
  if (!is_pattern && !options.direct && options.queue_group.empty()) return Row::NONE;
  return options.token_only ? Row::TOKEN : Row::PEER_OR_TOKEN;
}

bool admits(const wire::AccessList& list, const Row& row, const Id& peer) {
  return row.check() == Row::NONE ||
         (row.check() == Row::PEER_OR_TOKEN && scribe::grants(list.join, peer)) ||
         channel::lets_token_join(list, row.token_key());
}

// Returns whether there were too many.
bool keep_most_unread(std::vector<Row>& rows, std::size_t count_max) {
  std::ranges::sort(rows, {}, [](const Row& row) {
    return std::tuple<std::uint64_t, const std::string&, const std::string&>(
        ~row.unread(), row.host(), row.name());
  });
  if (rows.size() <= count_max) return false;
  rows.resize(count_max);
  return true;
}

}  // namespace

struct SubscriberSurvey::Run {
  struct Log {
    std::string token_key = {};  // Only this gives the log access to a restricted name.
    bool is_restricted = false;
    std::optional<durable::Answer> description = {};  // It may have an error.
    std::string gateway = {};
    std::map<std::uint64_t, std::uint64_t> times_ms = {};  // of some positions
  };

  wire::GroupName name;
  scribe::TokenKey key;
  Done done;  // empty once it has been called
  // The steps that the list cannot do without, and those that it awaits only for a time.
  std::size_t needed_steps = 0;
  std::size_t wanted_steps = 0;
  bool is_overdue = false;

  error_code error = {};
  wire::AccessRef access = {};  // null if everybody may join
  calls::Census census = {};
  std::map<std::string, Log> logs = {};

  SubscriberList compile(std::uint64_t now_ms) const {
    SubscriberList list;
    list.missing = unanswered_peers(census);
    list.is_truncated = census.truncated;
    for (const auto& [peer, entry] : census.entries) {
      list.is_truncated |= entry.answer.listing().omits_subscribers();
      for (const Row& reported : entry.answer.listing().subscribers()) {
        Row& row = list.rows.emplace_back(reported);
        row.set_host(entry.peer.name);
        row.set_refused(access && !admits(*access, row, peer));
      }
    }
    for (const auto& [log_name, log] : logs) add_log(log_name, log, now_ms, list);
    list.is_truncated |= keep_most_unread(list.rows, SubscriberList::rows_max);
    return list;
  }

  void add_log(const std::string& log_name, const Log& log, std::uint64_t now_ms,
               SubscriberList& list) const {
    const errc outcome = log.description ? durable::error_of(*log.description) : errc::timed_out;
    const bool is_captured = log_name != name.name;
    if (outcome == errc{}) {
      for (const durable::Consumer& consumer : log.description->consumers())
        if (!is_captured || consumer.filter().empty() ||
            pattern_matches(consumer.filter(), name.name))
          describe(consumer, log, now_ms, row_of(consumer, log_name, list));
    } else if (outcome == errc::denied || (is_captured && log.is_restricted)) {
      list.has_withheld = true;
      if (is_captured)
        std::erase_if(list.rows, [&](const Row& row) { return row.subscription() == log_name; });
      return;
    } else {
      list.silent_logs.insert(log_name);
    }
    if (!is_captured) return;
    Row& row = list.rows.emplace_back();
    row.set_kind(Row::LOG);
    row.set_name(log_name);
    row.set_subscription(log_name);
    row.set_host(log.gateway);
    if (!access || channel::lets_token_join(*access, log.token_key)) return;
    for (Row& reader : list.rows)
      if (reader.subscription() == log_name) reader.set_refused(true);
  }

  // That of the consumer's reader, or else a new one without a host.
  static Row& row_of(const durable::Consumer& consumer, const std::string& log_name,
                     SubscriberList& list) {
    // A bridge subscribes without a consumer, and commits to one by itself.
    const bool is_bridge = consumer.name().starts_with(durable::bridge_consumer_prefix);
    const auto reader = std::ranges::find_if(list.rows, [&](const Row& row) {
      if (row.subscription() != log_name) return false;
      if (!is_bridge) return row.consumer() == consumer.name();
      return row.kind() == Row::BRIDGE &&
             consumer.name().starts_with(durable::bridge_consumer_stem(row.name()));
    });
    if (reader != list.rows.end()) return *reader;
    Row& row = list.rows.emplace_back();
    row.set_kind(Row::CONSUMER);
    row.set_name(consumer.name());
    row.set_consumer(consumer.name());
    row.set_subscription(log_name);
    return row;
  }

  // A consumer has read what it has committed.
  static void describe(const durable::Consumer& consumer, const Log& log, std::uint64_t now_ms,
                       Row& row) {
    const durable::Head& head = log.description->head();
    row.set_unread(consumer_lag(consumer.position(), head.first(), head.last()).behind);
    const auto time = log.times_ms.find(head.last() + 1 - row.unread());
    if (time != log.times_ms.end())
      row.set_oldest_unread_ms(now_ms - std::min(now_ms, time->second));
  }
};

SubscriberSurvey::SubscriberSurvey(const OperationContext& node, durable::Parts& peer,
                                   CensusTaker& census, Memberships& memberships)
    : node_(node), peer_(peer), census_(census), memberships_(memberships) {
  census.answer_subscribers = std::bind_front(&SubscriberSurvey::answer, this);
}

// --- Asking ---

void SubscriberSurvey::list(const GroupName& group, const std::string& token,
                            const std::shared_ptr<Operation<SubscriberList>>& done) {
  const wire::GroupName name = node_.full_name(group);
  if (node_.refuse(done, &name)) return;
  start(name, token, std::bind_front(&Operation<SubscriberList>::complete, done));
}

// If only the group's members get the name, its root has the count, and no census is needed.
void SubscriberSurvey::count_members(const GroupName& group, const std::string& token,
                                     const std::shared_ptr<Operation<MemberCount>>& done) {
  const wire::GroupName name = node_.full_name(group);
  if (node_.refuse(done, &name)) return;
  const auto leads_elsewhere = [](const interest::Targets* targets) {
    return !targets->literal || !targets->queues().empty() || !targets->logs().empty();
  };
  if (std::ranges::any_of(matches_of(name), leads_elsewhere)) {
    return start(name, token, [done](error_code error, const SubscriberList& list) {
      std::set<std::string> hosts;
      for (const Row& row : list.rows)
        if (!row.refused() && !row.host().empty() && row.kind() != Row::LOG)
          hosts.insert(row.host());
      const bool is_exact = list.missing.empty() && !list.is_truncated && !list.has_withheld;
      done->complete(error, {hosts.size(), is_exact});
    });
  }
  const auto counted = [done](error_code error, const scribe::MemberCount& count) {
    done->complete(error, {count.members, count.complete});
  };
  node_.scribe().members(name, counted, token_key(token));
  node_.after_input();
}

interest::Matches SubscriberSurvey::matches_of(const wire::GroupName& name) const {
  interest::Matches matches;
  memberships_.interest_index().match(name.creator, name.name, matches);
  return matches;
}

bool SubscriberSurvey::is_restricted(const wire::GroupName& name) const {
  const std::uint64_t hash = interest::hash_name(name.creator, name.name);
  return memberships_.interest_index().created_names().restriction_of(hash) != 0;
}

void SubscriberSurvey::start(const wire::GroupName& name, const std::string& token, Done done) {
  if (running_ == concurrent_lists_max) return done(errc::busy, {});
  ++running_;
  const auto run = std::make_shared<Run>(name, token_key(token), std::move(done));
  const scribe::NameHistory record = node_.scribe().history_of(name);
  if (record.exists() && record.mode == wire::GroupMode::durable) run->logs[name.name] = {};
  for (const interest::Targets* targets : matches_of(name))
    for (const interest::Entry* entry : targets->logs())
      run->logs[entry->log()].token_key = entry->token_key();
  // ask_peers() runs the completions that are due, so it comes last.
  for (const auto& [log_name, log] : run->logs) ask_log(run, log_name);
  if (is_restricted(name)) check_rights(run);
  node_.host.after(list_answer_timeout, [this, weak = std::weak_ptr(run)] {
    const RunPtr late = weak.lock();
    if (!late) return;
    late->is_overdue = true;
    finish_if_due(*late);
  });
  ask_peers(run);
}

// The root checks the caller's right when it counts the members.
void SubscriberSurvey::check_rights(const RunPtr& run) {
  const auto note = [this, run](error_code error) {
    if (error && error != errc::no_such_group) run->error = error;
    --run->needed_steps;
    finish_if_due(*run);
  };
  run->needed_steps += 2;
  node_.scribe().members(
      run->name, [note](error_code error, const scribe::MemberCount&) { note(error); }, run->key);
  node_.scribe().look(run->name, [run, note](error_code error, const wire::GroupState& group) {
    // A restricted group that has been deleted admits nobody.
    run->access = error ? to_wire(AccessList{.join = {.everybody = false}}) : group.access;
    note(error);
  });
}

void SubscriberSurvey::ask_peers(const RunPtr& run) {
  durable::Call call = durable::make_call(durable::Call::REPORT_SUBSCRIBERS, {});
  durable::SubscriberRequest& request = *call.mutable_subscribers();
  request.set_name(run->name.name);
  request.set_creator(run->name.creator);
  for (const auto& [log_name, log] : run->logs) request.add_logs(log_name);
  ++run->needed_steps;
  const auto answered = [this, run](const calls::Census& census) {
    run->census = census;
    --run->needed_steps;
    finish_if_due(*run);
  };
  census_.ask_all(std::move(call), answered, list_answer_timeout);
}

void SubscriberSurvey::ask_log(const RunPtr& run, const std::string& log_name) {
  const wire::GroupName name{log_name, run->name.creator};
  const Id id = scribe::group_id(name, Id::bits);
  const durable::Call call =
      durable::make_call(durable::Call::DESCRIBE, name,
                         node_.scribe().access_control().prove(id, wire::Right::join, run->key));
  run->logs.at(log_name).is_restricted = is_restricted(name);
  ++run->wanted_steps;
  peer_.client.call(call, [this, run, call, id](durable::Answer&& answer) {
    Run::Log& log = run->logs.at(call.name());
    if (const PeerRef gateway = peer_.client.gateway_of(id))
      log.gateway = node_.peers[gateway].name;
    const durable::Head& head = answer.head();
    std::set<std::uint64_t> oldest_unread;
    for (const durable::Consumer& consumer : answer.consumers())
      if (consumer.position() < head.last() && head.first() <= head.last())
        oldest_unread.insert(std::max(consumer.position() + 1, head.first()));
    log.description = std::move(answer);
    for (const std::uint64_t position : oldest_unread | std::views::take(age_reads_max))
      find_oldest_unread(run, call, position);
    --run->wanted_steps;
    finish_if_due(*run);
  });
}

void SubscriberSurvey::find_oldest_unread(const RunPtr& run, const durable::Call& describe,
                                          std::uint64_t position) {
  durable::Call read = describe;
  read.set_kind(durable::Call::READ);
  read.set_position(position);
  read.set_page_bytes(1);
  ++run->wanted_steps;
  const auto found = [this, run, log = describe.name(), position](const durable::Answer& page) {
    durable::Chunk first;
    if (!page.chunks().empty() && durable::parse(page.chunks(0), first) && first.time() != 0)
      run->logs.at(log).times_ms[position] = first.time();
    --run->wanted_steps;
    finish_if_due(*run);
  };
  peer_.client.call_once(std::move(read), found);
}

void SubscriberSurvey::finish_if_due(Run& run) {
  if (!run.done || run.needed_steps != 0 || (run.wanted_steps != 0 && !run.is_overdue)) return;
  --running_;
  const auto now_ms = static_cast<std::uint64_t>(node_.host.wall_now().time_since_epoch().count());
  std::exchange(run.done, nullptr)(run.error, run.error ? SubscriberList() : run.compile(now_ms));
}

// --- Answering ---

void SubscriberSurvey::answer(const durable::SubscriberRequest& request,
                              durable::Listing& listing) const {
  std::vector<Row> rows;
  const SubscriberWatch& watch = memberships_.watch();
  watch.for_each_follower([&](const Follower& follower) {
    const std::optional<Row::Check> check = check_for(follower, request);
    if (!check) return;
    const JoinOptions& options = follower.subscription().options();
    const Unread unread = watch.unread_of(follower);
    Row& row = rows.emplace_back();
    row.set_kind(kind_of(follower));
    row.set_name(options.name);
    row.set_subscription(follower.subscription().group().name);
    row.set_queue_group(options.queue_group);
    row.set_consumer(options.consumer);
    row.set_unread(unread.messages);
    if (unread.messages != 0)
      row.set_oldest_unread_ms(
          static_cast<std::uint64_t>(unread.oldest_wait / std::chrono::milliseconds(1)));
    row.set_check(*check);
    if (const scribe::TokenKey key = *check == Row::NONE ? nullptr : token_key(options.token))
      row.mutable_token_key()->assign(key->public_key().begin(), key->public_key().end());
  });
  listing.set_omits_subscribers(keep_most_unread(rows, SubscriberList::peer_rows_max));
  for (Row& row : rows) *listing.add_subscribers() = std::move(row);
}

}  // namespace canopy::node
