// This peer's own entries in the table. It decides what they are, and changes.hpp sends them.
//
// A group is in the table only if a filter matches its name. So a filter with a new text takes two
// steps. It is first sent as a request, which each peer answers once all have its matching groups.
// Then it is activated. The route of one name needs no such step, because publishers keep sending
// to the group until its root has taken it.
#pragma once

#include <deque>
#include <set>

#include "overlay/interest/changes.hpp"
#include "overlay/interest/early_start.hpp"

namespace canopy::interest {

class Advertiser final : public Changes::Owner {
 public:
  using Done = Changes::Done;

  // `on_missed` is called for a group that publishers may have skipped despite this peer's
  // membership.
  Advertiser(const Host& host, Table& table, const Index& index, Rounds& rounds,
             SingleUpdates& singles, std::function<void(const Id&)> on_missed)
      : host_(host),
        table_(table),
        index_(index),
        singles_(singles),
        on_missed_(std::move(on_missed)),
        changes_(host, table, rounds, singles, *this) {}

  Changes& changes() noexcept { return changes_; }
  EarlyStart& early_start() noexcept { return early_start_; }

  // `done` is called once publishers use the filter, unless it is removed first, and never within
  // the call. Returns its id, which is a new one unless the filter has one.
  std::uint64_t add_filter(Filter filter, Done done, MonoTime not_before = {});
  // Calls `sent` once the filter is ahead of this peer's messages to others
  // (Changes::send_directly), if it can be used before all peers have answered.
  void send_directly(std::uint64_t id, Done sent);
  // The owner of a treeless route has joined the tree.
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
    return found == filters_.end() ? nullptr : &found->second.first;
  }

  // This peer has a subscription to the group. Returns false if publishers do not know that yet;
  // when_confirmed() then tells when they do.
  // Call it again when `counted` changes, which says whether a subscription needs positions.
  bool add_member(const Id& group, const wire::GroupName& name, bool counted);
  void remove_member(const Id& group);
  // Tells publishers that a subscription continues an earlier one, whose reports it inherits.
  void resume_member(const Id& group) { mark(group, name_flag::resumed); }
  // This peer has just created the group or changed its access list. It says so for a while,
  // because it cannot tell when the root's own entry has arrived. Returns as add_member() does.
  bool add_definition(const wire::GroupName& name, bool restricted);
  // Lists a created group of which this peer is a member, even if no filter matches it yet.
  void list_created(const Id& id);
  void root_state_changed(const Id& group);
  // This peer has just created a log with these subjects. `done` is called once publishers use
  // them. The log's root and replicas advertise them from then on.
  void introduce_log(const wire::GroupName& name, const Buffer& subjects, Done done);

  // The groups with these name hashes that this peer is a member of, or else has an entry for.
  std::vector<Id> groups_named(const std::set<std::uint64_t>& hashes, bool member) const;
  // Brings this peer's entries in line with an update.
  void on_news(const Table::News& news) override;
  // Reports a loss to the groups that another owner's filter has matched without this peer's
  // knowing.
  void cover_ended(const pb::Filter& ended);

  // Nothing is sent before start().
  void start();
  // Withdraws the filters that are not away. The groups expire later, when others have taken them
  // over.
  void depart();
  void tick();

 private:
  struct Group {
    wire::GroupName name;
    bool member = false;
    std::uint32_t defined = 0;    // the flags of add_definition()
    std::uint32_t announced = 0;  // the flags in the table
    MonoTime defined_until = {};
    MonoTime member_since = {};
    std::uint32_t marks = 0;  // name_flag::resumed and overtaken
    bool counted = true;
  };
  struct Log {
    Buffer subjects;
    std::vector<std::uint64_t> filters;
  };

  std::vector<std::uint64_t> add_subjects(const wire::GroupName& log, const Buffer& subjects,
                                          const Done& done);
  void review_log(const Id& id);
  bool review(const Id& id, bool repeat = false, bool needed = false);
  // Announces the groups that these filters match.
  void cover(const std::vector<Filter>& texts);
  void report_covered_after(const Filter& filter);
  std::uint32_t root_flags(const Id& id, const Group& group);
  void await_listing();
  void mark(const Id& id, std::uint32_t flag);
  void find_unannounced(const wire::GroupName& pattern, std::vector<Id>& found);
  void announce(std::uint64_t id);
  void activate(std::uint64_t id);
  void on_answered(std::uint64_t id) override { activate(id); }

  const Host& host_;
  Table& table_;
  const Index& index_;
  const SingleUpdates& singles_;
  const std::function<void(const Id&)> on_missed_;
  Changes changes_;
  EarlyStart early_start_{host_, index_, changes_};
  Matches matches_;

  std::map<std::uint64_t, std::pair<Filter, Done>> filters_;
  std::uint64_t last_filter_ = 0;
  std::multimap<MonoTime, std::uint64_t> postponed_;     // filters, by when they are announced
  std::deque<std::pair<MonoTime, std::uint64_t>> away_;  // filters, by when they are removed
  std::map<Id, Group> groups_;
  // The groups without an entry, by creator and name, and some that are gone. It is built for a new
  // pattern, and dropped when it has doubled.
  std::optional<std::map<std::pair<std::string, std::string>, Id>> unannounced_;
  std::size_t unannounced_max_ = 0;
  std::vector<Id> changed_states_;
  std::map<Id, Log> logs_;  // those with subjects, of which this peer is the root or a replica
  std::deque<std::pair<MonoTime, Id>> definitions_;
  std::size_t literal_routes_ = 0;
  std::map<std::uint64_t, Id> rooted_;  // the announced groups that are only joined, by name hash
  std::set<Id> waivers_due_;            // those that have routes, and are not waived
  // Those whose members may still be missing from the table, and those that have just been checked.
  std::set<Id> unlisted_;
  std::set<Id> listed_;
  bool awaits_listing_ = false;
  MonoTime waivers_at_ = never;
  // The latest members that got their entries only after their joins, and when.
  std::vector<std::pair<MonoTime, Id>> covered_;
};

}  // namespace canopy::interest
