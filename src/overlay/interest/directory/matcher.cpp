#include "overlay/interest/directory/matcher.hpp"

#include <algorithm>
#include <utility>

#include <canopy/error.hpp>
#include <canopy/pattern.hpp>

#include "base/find.hpp"

namespace canopy::interest {
namespace {

constexpr std::size_t matches_max = 200'000;  // This limit is for all patterns together.
constexpr unsigned activation_attempts = 4;   // These outlast the failure of a directory's root.
// This many activations run at once, which is less than the queues of a publisher and a root hold.
constexpr std::size_t activations_max = 512;
// Beyond this number, further patterns of a directory wait, and then share one message to its root.
constexpr unsigned directory_activations_max = 32;

// The segments before the first wildcard, with their final dot.
std::string literal_prefix(const std::string& pattern) {
  const std::size_t dot = pattern.rfind('.', pattern.find_first_of("*>"));
  return dot == std::string::npos ? "" : pattern.substr(0, dot + 1);
}

// Returns the pattern that matches every name in this pattern's directory.
wire::GroupName widened(wire::GroupName pattern) {
  const bool matches_any = scope_of(pattern.name) == Scope::all_names;
  pattern.name = matches_any ? ">" : pattern.name.substr(0, pattern.name.find('.')) + ".>";
  return pattern;
}

}  // namespace

Matcher::Handle Matcher::add(const wire::GroupName& pattern, Subscriber& subscriber) {
  const wire::GroupName directory = subscribers_group(pattern, scope_of(pattern.name));
  const Id id = scribe::group_id(directory, Id::bits);
  const Handle handle = ++last_handle_;
  patterns_.emplace(handle, Pattern{pattern, &subscriber, id});
  directories_[id].emplace(literal_prefix(pattern.name), handle);
  scribe_.join(directory, [this, handle](boost::system::error_code error) {
    if (!patterns_.contains(handle)) return;
    if (error) {
      patterns_.at(handle).subscriber->failed(error);
      return;
    }
    const Id& joined = patterns_.at(handle).directory;
    if (activations_ < activations_max && !activating_.contains(joined)) {
      activate(joined, {handle}, activation_attempts);
      return;
    }
    inactive_[joined].push_back(handle);
    env_.wake_after({});
  });
  sweep_at_ = std::min(sweep_at_, env_.now() + timing_.refresh_interval);
  env_.wake_at(sweep_at_);
  return handle;
}

// Makes the directory's publishers announce again the groups that this name or pattern matches.
void Matcher::invalidate(const wire::GroupName& name, Scope scope, scribe::PublishCompletion done) {
  scribe_.publish(publishers_group(name, scope), wire::AckMode::members, Buffer::copy_of(name.name),
                  std::move(done), {.within = timing_.answer_timeout});
}

void Matcher::activate_waiting() {
  for (auto next = inactive_.begin(); next != inactive_.end() && activations_ < activations_max;) {
    const auto entry = next++;
    const unsigned* running = find_mapped(activating_, entry->first);
    if (running && *running >= directory_activations_max) continue;
    auto waiting = inactive_.extract(entry);
    activate(waiting.key(), std::move(waiting.mapped()), activation_attempts);
  }
}

void Matcher::activate(Id directory, std::vector<Handle> handles, unsigned attempts) {
  std::erase_if(handles, [this](Handle handle) { return !patterns_.contains(handle); });
  if (handles.empty()) return;
  const wire::GroupName& first = patterns_.at(handles.front()).name;
  const wire::GroupName name = handles.size() == 1 ? first : widened(first);
  ++activations_;
  ++activating_[directory];
  const auto done = [=, this](const scribe::PublishOutcome& outcome) {
    --activations_;
    --activating_.at(directory);
    if (activating_.at(directory) == 0) activating_.erase(directory);
    if (!inactive_.empty()) env_.wake_after({});
    const bool has_failed = outcome.error && outcome.error != errc::no_such_group;
    if (has_failed && attempts > 1) {
      activate(directory, handles, attempts - 1);
      return;
    }
    for (const Handle handle : handles) {
      Pattern* pattern = find_mapped(patterns_, handle);
      if (pattern && has_failed) pattern->subscriber->failed(outcome.error);
      if (!pattern || has_failed) continue;
      // Announced times appear later by their time in transit. If every publisher has confirmed, a
      // message that seems to follow the activation closely was in fact sent before it.
      pattern->expects_from =
          env_.now() + (outcome.reach.complete ? timing_.heartbeat : Duration::zero());
      pattern->activated_at = env_.now();
      pattern->subscriber->activated();
    }
  };
  invalidate(name, scope_of(name.name), done);
}

void Matcher::group_changed(const wire::GroupName& name, std::function<void()> done) {
  const auto left = std::make_shared<int>(2);
  const auto count_down = [left, done = std::move(done)](const scribe::PublishOutcome&) {
    --*left;
    if (*left == 0) done();
  };
  for (const Scope scope : {Scope::first_segment, Scope::all_names}) {
    if (has_directory(name.name, scope)) {
      invalidate(name, scope, count_down);
    } else {
      count_down({});
    }
  }
}

void Matcher::remove(Handle handle) {
  const Pattern& pattern = patterns_.at(handle);
  for (const auto& [group, match] : pattern.matches) drop(pattern, group, match);
  auto& others = directories_.at(pattern.directory);
  others.erase({literal_prefix(pattern.name.name), handle});
  if (others.empty()) {
    directories_.erase(pattern.directory);
    scribe_.leave(pattern.directory);
  }
  patterns_.erase(handle);
}

void Matcher::drop(const Pattern& pattern, const Id& group, const Match& match) {
  --matches_;
  if (match.state != Match::State::outside) pattern.subscriber->unfollow(group);
  for (const auto& answer : match.answers) count_down(*answer);
}

// --- Announcements ---

bool Matcher::on_multicast(const wire::Multicast& message) {
  const auto directory = directories_.find(message.group);
  if (directory == directories_.end()) return false;
  if (message.asking.asker) scribe_.expect_replies(message, 1);
  const auto answer = std::make_shared<Answer>(
      Answer{message.id, message.chain.delayed || message.asking.within_ms == 0});
  const auto& by_prefix = directory->second;
  std::set<Handle> over_limit;
  for (const Announcement& announcement : decode(message.body.view(), env_.now())) {
    for (std::size_t length = 0; length < announcement.name.size(); ++length) {
      if (length != 0 && announcement.name[length - 1] != '.') continue;
      const std::string prefix = announcement.name.substr(0, length);
      for (auto entry = by_prefix.lower_bound({prefix, 0});
           entry != by_prefix.end() && entry->first == prefix; ++entry) {
        Pattern& pattern = patterns_.at(entry->second);
        if (!pattern_matches(pattern.name.name, announcement.name)) continue;
        const bool had_room = follow(pattern, announcement, answer);
        if (!had_room) over_limit.insert(entry->second);
      }
    }
  }
  missed_reports_ += over_limit.size();
  for (const Handle handle : over_limit)
    patterns_.at(handle).subscriber->missed(LossCause::not_subscribed);
  count_down(*answer);
  return true;
}

// Returns false if there is no room for another group.
bool Matcher::follow(Pattern& pattern, const Announcement& announcement,
                     const std::shared_ptr<Answer>& answer) {
  const wire::GroupName name{announcement.name, pattern.name.creator};
  const Id id = scribe::group_id(name, Id::bits);
  if (!pattern.matches.contains(id)) {
    if (matches_ == matches_max) return false;
    ++matches_;
  }
  Match& match = pattern.matches[id];
  match.active_at = env_.now();
  const bool is_new = note_publisher(match, answer->request.publisher);
  const MonoTime expects_from = std::max(pattern.expects_from, match.left_at);
  if (const auto& sent = announcement.sent; sent && sent->last >= expects_from) {
    // Announced times appear later by their time in transit. A publisher that has not announced the
    // name here before did not wait for the join, so a message that seems to follow it may be lost.
    const MonoTime first = is_new ? sent->first - timing_.answer_timeout : sent->first;
    match.first_sent = std::min(match.first_sent, std::max(first, expects_from));
  }
  if (match.state == Match::State::joined) {
    pattern.subscriber->in_use(id);
    if (match.first_sent < match.joined_at) report_loss(pattern, match);
    return true;
  }
  ++answer->outstanding;
  match.answers.push_back(answer);
  const bool was_outside = match.state == Match::State::outside;
  match.state = Match::State::joining;
  if (was_outside) {
    match.asked_for = match.answers.size();
    pattern.subscriber->follow(id, name);
  } else {
    match.name = name.name;
  }
  return true;
}

// Returns whether the publisher is new to this match. Publishers that appear long after the join
// need not be told apart, so they are not stored.
bool Matcher::note_publisher(Match& match, const Id& publisher) {
  const auto place = std::ranges::lower_bound(match.publishers, publisher);
  if (place != match.publishers.end() && *place == publisher) return false;
  if (match.state != Match::State::joined ||
      env_.now() < match.joined_at + 2 * timing_.answer_timeout)
    match.publishers.insert(place, publisher);
  return true;
}

void Matcher::on_joined(Handle handle, const Id& group, boost::system::error_code error) {
  Pattern& pattern = patterns_.at(handle);
  Match& match = pattern.matches.at(group);
  match.state = error ? Match::State::outside : Match::State::joined;
  match.joined_at = env_.now();
  const bool is_late =
      match.first_sent != never ||
      std::ranges::any_of(match.answers, [](const auto& one) { return one->is_late; });
  const MonoTime owed_since =
      std::max({pattern.activated_at, match.left_at, env_.now() - scribe_.config().retention});
  const bool is_refused = error == errc::denied || error == errc::no_such_group;
  // A late join can still get the messages that their publishers have kept.
  const bool may_backdate = !error && !match.was_denied && is_late &&
                            owed_since <= std::min(match.first_sent, env_.now());
  bool is_backdated = false;
  if (may_backdate) is_backdated = scribe_.backdate_join(group, owed_since);
  if (is_refused) {
    match.first_sent = never;
    match.was_denied |= error == errc::denied;
  } else if (is_backdated) {
    match.joined_at = owed_since;
  } else if (error || match.first_sent != never) {
    report_loss(pattern, match);
  }
  if (!error) pattern.subscriber->in_use(group);
  auto answers = std::exchange(match.answers, {});
  // The group may have been created between this refusal and a later announcement.
  if (error == errc::no_such_group && answers.size() > match.asked_for) {
    match.answers.assign(answers.begin() + static_cast<std::ptrdiff_t>(match.asked_for),
                         answers.end());
    answers.resize(match.asked_for);
    refused_.emplace_back(handle, group);
    env_.wake_after({});
  }
  for (const auto& answer : answers) count_down(*answer);
}

void Matcher::join_again() {
  for (const auto& [handle, id] : std::exchange(refused_, {})) {
    Pattern* pattern = find_mapped(patterns_, handle);
    Match* match = pattern ? find_mapped(pattern->matches, id) : nullptr;
    if (!match || match->state != Match::State::outside || match->answers.empty()) continue;
    match->state = Match::State::joining;
    match->asked_for = match->answers.size();
    pattern->subscriber->follow(id, {std::exchange(match->name, {}), pattern->name.creator});
  }
}

void Matcher::report_loss(const Pattern& pattern, Match& match) {
  if (pattern.expects_from == never || match.loss_reported) return;
  match.loss_reported = true;
  ++missed_reports_;
  if (match.state == Match::State::joined) {
    pattern.subscriber->joined_late();
  } else {
    pattern.subscriber->missed(LossCause::not_subscribed);
  }
}

void Matcher::count_down(Answer& answer) {
  --answer.outstanding;
  if (answer.outstanding == 0) scribe_.decline(answer.request);
}

void Matcher::on_message(Handle handle, const Id& group) {
  patterns_.at(handle).matches.at(group).active_at = env_.now();
}

void Matcher::list_groups(Handle handle) const {
  const Pattern& pattern = patterns_.at(handle);
  for (const auto& [group, match] : pattern.matches)
    if (match.state == Match::State::joined) pattern.subscriber->in_use(group);
}

void Matcher::on_left(Handle handle, const Id& group) {
  Match* match = find_mapped(patterns_.at(handle).matches, group);
  if (!match) return;
  *match = {};
  match->left_at = env_.now();
  match->active_at = match->left_at;
}

// --- Failures and time ---

// Announcements were lost, or a partition has healed whose other side never heard of the patterns.
void Matcher::on_lost(const Id& group, LossCause cause, bool reports) {
  const auto directory = directories_.find(group);
  if (directory == directories_.end()) return;
  for (const auto& [prefix, handle] : directory->second)
    if (reports) patterns_.at(handle).subscriber->missed(cause);
  // One wide pattern stands for several, because their messages could overflow the publish queue.
  const wire::GroupName& name = patterns_.at(directory->second.begin()->second).name;
  invalidate(directory->second.size() > 1 ? widened(name) : name, scope_of(name.name),
             [](const scribe::PublishOutcome&) {});
}

void Matcher::on_detached(const Id& group, boost::system::error_code reason) {
  const auto directory = directories_.find(group);
  if (directory == directories_.end()) return;
  for (const auto& [prefix, handle] : std::set(directory->second))
    patterns_.at(handle).subscriber->failed(reason);
}

void Matcher::tick() {
  join_again();
  activate_waiting();
  if (sweep_at_ == never) return;
  if (const MonoTime now = env_.now(); now >= sweep_at_) {
    for (auto& entry : patterns_) {
      std::erase_if(entry.second.matches, [&](const auto& match) {
        // Idleness is measured at the planned time of the sweep, so that a process that was
        // suspended does not leave busy groups.
        const bool idle = sweep_at_ >= match.second.active_at + 2 * timing_.validity;
        if (idle) drop(entry.second, match.first, match.second);
        return idle;
      });
    }
    sweep_at_ = patterns_.empty() ? never : now + timing_.refresh_interval;
  }
  env_.wake_at(sweep_at_);
}

}  // namespace canopy::interest
