// Decides which entries this peer has in the table: its filters, and the groups of which it is a
// member, root, replica or creator. Changes sends them. No I/O. Not thread-safe.
//
// A group is in the table only if a filter matches its name, so a filter with a new text takes two
// steps. It is first sent inactive, as a request, which each peer answers once all peers have its
// matching groups. Then it is activated. The route of one name is active from the start, because
// publishers keep sending to its group until the answers are in (Filter::lists_members).
#pragma once

#include <deque>
#include <set>

#include "overlay/interest/changes.hpp"
#include "overlay/interest/early_start.hpp"
#include "overlay/interest/unannounced_groups.hpp"

namespace canopy::interest {

class Advertiser final : public Changes::Owner {
 public:
  using Done = Changes::Done;

  // `on_missed` is called for a group that publishers may have skipped despite this peer's
  // membership.
  Advertiser(const Host& host, Table& table, const Index& index, Rounds& rounds,
             std::function<void(const Id&)> on_missed)
      : host_(host),
        table_(table),
        index_(index),
        on_missed_(std::move(on_missed)),
        changes_(host, table, rounds, *this) {}

  Changes& changes() noexcept { return changes_; }
  EarlyStart& early_start() noexcept { return early_start_; }

  // Returns the filter's id, which is never used again. `done` is called once
  // publishers use it, unless it is removed first, and never within this call.
  std::uint64_t add_filter(Filter filter, Done done);
  // Gives the filter a head start. `sent` is called once the filter travels ahead of this peer's
  // messages (Changes::send_directly). It is never called if the filter cannot be used before all
  // peers have answered.
  void send_directly(std::uint64_t id, Done sent);
  // This peer has joined the pattern's tree, which turns FilterKind::route_only into `route`.
  void set_in_tree(std::uint64_t id);
  void remove_filter(std::uint64_t id);
  // Adds a copy of an active filter that says that its subscriber is away. The copy stays for the
  // length of an outage, or until this peer's entries expire if it departs meanwhile.
  void add_away_copy(std::uint64_t id);
  std::vector<wire::GroupName> routed_names() const;
  std::size_t filters() const noexcept { return filters_.size() - literal_routes_; }
  std::size_t literal_routes() const noexcept { return literal_routes_; }
  const Filter* find_filter(std::uint64_t id) const {
    const auto found = filters_.find(id);
    return found == filters_.end() ? nullptr : &found->second.filter;
  }

  // This peer has a subscription to the group. Returns false if publishers need an entry for it, in
  // which case Changes::when_confirmed() tells when they have it. `reads_streams` says whether a
  // subscription takes no route. Call this function again when that changes.
  bool add_member(const Id& group, const wire::GroupName& name, bool reads_streams);
  void remove_member(const Id& group);
  // Tells publishers that a subscription continues an earlier one, so that they send it the loss
  // reports that the earlier one may have missed.
  void resume_member(const Id& group) { add_flag(group, name_flag::resumed); }
  // This peer has just created the group or changed its access list. It advertises that for a
  // while, because it cannot tell when the root's own entry has arrived. Returns as add_member()
  // does.
  bool add_definition(const wire::GroupName& name, bool restricted);
  // Lists a created group of which this peer is a member, even if no filter matches it yet.
  void list_created(const Id& id);
  void root_state_changed(const Id& group);
  // This peer has just created a log with these subjects. `done` is called once publishers use
  // them. The log's root and replicas advertise them from then on.
  void introduce_log(const wire::GroupName& name, const Buffer& subjects, Done done);

  // Returns the known groups with these name hashes. With `member`, it returns only those of which
  // this peer is a member.
  std::vector<Id> groups_named(const std::set<std::uint64_t>& hashes, bool member) const;
  // Brings this peer's entries in line with an update.
  void on_news(const Table::News& news) override;
  // Another owner has removed this filter. Reports a loss to the groups that it matched without
  // this peer's knowledge.
  void report_ended(const pb::Filter& ended);

  // Nothing is sent before start().
  void start();
  // Withdraws the filters that are not away. The entries of groups stay until they expire, by when
  // other peers have taken the groups over.
  void depart();
  void tick();

 private:
  struct OwnFilter {
    Filter filter;
    Done done;  // It is empty once it has been called, and for a filter that is away.
  };
  struct Group {
    wire::GroupName name;
    bool member = false;
    std::uint32_t defined = 0;    // This peer adds these name flags until `defined_until`.
    std::uint32_t announced = 0;  // These flags are in the table. 0 means that it has no entry.
    MonoTime defined_until = {};
    MonoTime member_since = {};
    std::uint32_t added_flags = 0;  // This holds name_flag::resumed and name_flag::overtaken.
    MonoTime awaited_until = {};    // See await_member().
    bool reads_streams = false;     // It is a member, and some subscription takes no route.
  };
  struct Log {
    Buffer subjects;
    std::vector<std::uint64_t> filters;
  };

  std::vector<std::uint64_t> add_subjects(const wire::GroupName& log, const Buffer& subjects,
                                          const Done& done);
  void update_subjects(const Id& id);
  bool update_entry(const Id& id, bool repeat = false, bool needed = false);
  // Announces the groups that these filters match.
  void announce_matching(const std::vector<Filter>& texts);
  void report_late_members(const Filter& filter);
  bool was_listed(const wire::GroupName& name, MonoTime time) const;
  void await_member(const Id& id, Group& group);
  void review_route(std::uint64_t route);
  void list_members(std::uint64_t route);
  void add_flag(const Id& id, std::uint32_t flag);
  void find_unannounced(const wire::GroupName& pattern, std::vector<Id>& found);
  void activate(std::uint64_t id);
  void end_waits(MonoTime now);
  void on_answered(std::uint64_t id, bool is_complete) override;

  const Host& host_;
  Table& table_;
  const Index& index_;
  const std::function<void(const Id&)> on_missed_;
  Changes changes_;
  EarlyStart early_start_{host_, index_, changes_};
  Matches matches_;

  std::map<std::uint64_t, OwnFilter> filters_;
  std::uint64_t last_filter_ = 0;
  std::size_t literal_routes_ = 0;
  // The ids of filters, by when they are to be removed.
  std::deque<std::pair<MonoTime, std::uint64_t>> away_;
  // The ids of routes that do not list their members yet, by when they are due for review_route()
  // or for list_members().
  std::deque<std::pair<MonoTime, std::uint64_t>> unanswered_;
  std::deque<std::pair<MonoTime, std::uint64_t>> postponed_;
  // The logs with subjects of which this peer is the root or a replica.
  std::map<Id, Log> logs_;

  std::map<Id, Group> groups_;
  UnannouncedGroups unannounced_;
  std::vector<Id> changed_states_;  // The next tick updates the entries of these groups.
  std::deque<std::pair<MonoTime, Id>> definitions_;  // These are sorted by Group::defined_until.
  std::multimap<MonoTime, Id> awaited_;              // It has each such group once.
  // The announced groups that nobody has created and whose state this peer holds, by name hash.
  std::map<std::uint64_t, Id> rooted_;

  // The latest groups whose member got its entry only after its join, and when it did.
  std::vector<std::pair<MonoTime, Id>> late_members_;
};

}  // namespace canopy::interest
