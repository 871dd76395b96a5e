// The subscriber's side of a directory (directory.hpp). It decides which groups each pattern joins.
// No I/O. Not thread-safe.
//
// A pattern joins its directory and tells the publishers to announce matching groups again. It
// answers an announcement once the host has joined the matching groups, and leaves a group that has
// been idle for twice the validity of an announcement. Messages travel in each group's own tree,
// so access lists, ordering and flow control apply to them as they do to any member.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>

#include "overlay/interest/directory/directory.hpp"
#include "overlay/scribe/scribe.hpp"

namespace canopy::interest {

class Matcher {
 public:
  using Handle = std::uint64_t;

  // The host's part of one pattern. Only activated() and failed() may call remove().
  class Subscriber {
   public:
    // Messages published from now on will arrive.
    virtual void activated() = 0;
    virtual void failed(boost::system::error_code error) = 0;
    // Joins the group and reports the result to on_joined(), possibly within this call.
    virtual void follow(const Id& group, const wire::GroupName& name) = 0;
    virtual void unfollow(const Id& group) = 0;
    // Matching messages may have been published while the host was not in their group.
    virtual void missed(LossCause cause) = 0;
    // The same, but the host is in their group now.
    virtual void joined_late() { missed(LossCause::not_subscribed); }
    // The host is in the group. It may be told so repeatedly.
    virtual void in_use(const Id& /*group*/) {}

   protected:
    ~Subscriber() = default;
  };

  Matcher(const scribe::Config& config, scribe::Scribe& scribe, wire::Env& env)
      : timing_(config), scribe_(scribe), env_(env) {}

  // The pattern must be valid and have a wildcard. The subscriber must live until remove().
  Handle add(const wire::GroupName& pattern, Subscriber& subscriber);
  void remove(Handle handle);

  // Events of a followed group.
  void on_joined(Handle handle, const Id& group, boost::system::error_code error);
  void on_message(Handle handle, const Id& group);
  void on_left(Handle handle, const Id& group);
  // Calls Subscriber::in_use() for each group that the pattern is in.
  void list_groups(Handle handle) const;

  // After a group was created or its access list changed, lets patterns that it refused try again.
  void group_changed(const wire::GroupName& name, std::function<void()> done);

  // Directories documents these functions.
  bool on_multicast(const wire::Multicast& message);
  void on_lost(const Id& group, LossCause cause, bool reports);
  void on_detached(const Id& group, boost::system::error_code reason);
  void tick();
  // How often a pattern was not in a group that had messages for it.
  std::uint64_t missed_reports() const noexcept { return missed_reports_; }

 private:
  // The answer to an announcement, which is sent when nothing is outstanding.
  struct Answer {
    wire::MessageId request;
    bool is_late = false;  // The publisher has not waited for this answer.
    std::size_t outstanding = 1;
  };

  // One pattern's membership of one group.
  struct Match {
    enum class State { outside, joining, joined };
    State state = State::outside;
    MonoTime joined_at{};
    MonoTime active_at{};
    MonoTime left_at = MonoTime::min();  // An earlier membership received the messages until then.
    // The time of the earliest announced message that the pattern should have received.
    MonoTime first_sent = never;
    bool loss_reported = false;
    bool was_denied = false;  // The pattern has no right to the messages from before its join.
    // The publishers that announced the group before or soon after the join, in sorted order.
    std::vector<Id> publishers;
    std::vector<std::shared_ptr<Answer>> answers;  // These wait for the join.
    std::size_t asked_for = 0;  // This many of those were there when the join began.
    std::string name;  // The group's name is kept only if more have come, for join_again().
  };

  struct Pattern {
    wire::GroupName name;
    Subscriber* subscriber = nullptr;
    Id directory;
    MonoTime activated_at = never;
    MonoTime expects_from = never;  // Missing a message from before this time is no loss.
    std::map<Id, Match> matches = {};
  };

  void invalidate(const wire::GroupName& name, Scope scope, scribe::PublishCompletion done);
  void activate_waiting();
  void activate(Id directory, std::vector<Handle> handles, unsigned attempts);
  bool follow(Pattern& pattern, const Announcement& announcement,
              const std::shared_ptr<Answer>& answer);
  bool note_publisher(Match& match, const Id& publisher);
  void join_again();
  void report_loss(const Pattern& pattern, Match& match);
  void count_down(Answer& answer);
  void drop(const Pattern& pattern, const Id& group, const Match& match);

  const Timing timing_;
  scribe::Scribe& scribe_;
  wire::Env& env_;
  std::map<Handle, Pattern> patterns_;
  // The patterns by the id of their subscribers' group, and then by their literal prefix.
  std::map<Id, std::set<std::pair<std::string, Handle>>> directories_;
  // For each directory, these hold the patterns that wait to be activated, and the number of
  // activations that are running.
  std::map<Id, std::vector<Handle>> inactive_;
  std::map<Id, unsigned> activating_;
  std::vector<std::pair<Handle, Id>> refused_;  // The next tick repeats these joins.
  std::size_t activations_ = 0;
  std::uint64_t missed_reports_ = 0;
  Handle last_handle_ = 0;
  std::size_t matches_ = 0;
  MonoTime sweep_at_ = never;
};

}  // namespace canopy::interest
