// Numbers and sends the changes to this peer's own entries, and tells callers when all peers have
// them. It also remembers which changes were not confirmed, to judge the doubts of publishers.
#pragma once

#include <deque>
#include <map>
#include <set>

#include "overlay/interest/rounds.hpp"
#include "overlay/interest/single_updates.hpp"
#include "overlay/interest/table.hpp"

namespace canopy::interest {

class Changes {
 public:
  using Done = std::function<void()>;

  class Owner {
   public:
    // A change has been sent, and applied to this peer's table.
    virtual void on_news(const Table::News& news) = 0;
    // Every peer has announced the groups that this inactive filter matches.
    virtual void on_answered(std::uint64_t filter) = 0;

   protected:
    ~Owner() = default;
  };

  Changes(const Host& host, Table& table, Rounds& rounds, SingleUpdates& singles, Owner& owner)
      : host_(host), table_(table), rounds_(rounds), singles_(singles), owner_(owner) {}

  // --- Each of these replaces a change to the same entry that has not been sent yet. ---

  // With `is_request`, Owner::on_answered() follows.
  void set_filter(const Filter& filter, bool is_request);
  void remove_filter(const Filter& filter);
  void set_name(std::uint64_t hash, std::uint32_t flags);
  // The latest name is a new definition, which publishers must not bypass.
  void mark_definition() { unsent_.back().defines = true; }
  void set_restrictions(const Restrictions& restrictions);

  // Calls `done` when all peers have the changes made so far, or have had their time.
  void when_confirmed(Done done);
  // Calls `done` when all peers have the changes that each of them has made so far.
  void await_all_owners(Done done);
  bool has_unconfirmed_definitions() const;
  // Whether it has stopped waiting for some peer's confirmation since that time.
  bool has_given_up_since(MonoTime time) const {
    return !given_up_.empty() && given_up_.rbegin()->second >= time;
  }

  // For a heartbeat, changes also go straight to the peers that this one sends messages to, and to
  // all owners if those are few. Calls `sent`, if given, once the changes so far are on that way.
  void send_directly(Done sent);
  // Call it before sending messages to the peer.
  void send_ahead(PeerRef to) {
    if (!in_flight_.empty() && host_.env.now() < sends_directly_until_) send_in_flight(to);
  }

  // Whether this peer had stopped waiting for the change while a publisher was still without it.
  bool is_loss(std::uint64_t version, std::uint32_t publish_age_ms) const;
  void on_suspicion(const pb::Suspicion& suspicion);
  // Tells all peers at once. Releases up to 0.3.0 understand only the marks in `skipped`.
  void report_overdue(const std::vector<pb::Overdue>& notices,
                      const std::set<std::uint64_t>& skipped);
  // Sends this peer's version soon, if it has had entries. After a loss, it adds its ended filters.
  void remind(bool after_loss = false);
  // Asks every owner to remind().
  void ask_owners();
  std::uint64_t version() const noexcept { return version_; }

  // Nothing is sent before start(), or after depart().
  void start();
  bool is_started() const noexcept { return started_; }
  void depart();
  void flush();
  void tick();

 private:
  struct Unsent {
    std::map<std::uint64_t, pb::Filter> filters;
    std::set<std::uint64_t> requests;  // among the filters
    std::set<std::uint64_t> removed;
    std::map<std::uint64_t, std::uint32_t> names;
    std::size_t bytes = 0;
    bool needs_confirmation = false;
    bool defines = false;
  };
  // What a publisher that misses a change would bypass.
  struct Stakes {
    bool definition = false;  // a creator waits for it
    bool access_list = false;
    bool created_group = false;
  };
  // One update on its way. An empty body is a request without a change.
  struct Sending {
    std::string body;
    std::uint64_t version = 0;  // 0 unless it is a change
    bool wants_confirmation = false;
    Done answered = {};
    unsigned attempts = 0;
  };

  Unsent& open(std::size_t bytes);
  pb::Update heading() const;
  void send_next();
  void transmit(Sending sending);
  bool retry(Sending sending);
  void settle(std::uint64_t version);
  void on_confirmation(std::uint64_t version, MonoTime sent_at, bool complete);
  void broadcast(const pb::Update& update);
  void send_past_tree();
  void send_in_flight(PeerRef to);
  void send_reminder();
  void gossip(std::uint64_t version) const;
  void run_waiters();

  const Host& host_;
  Table& table_;
  Rounds& rounds_;
  SingleUpdates& singles_;
  Owner& owner_;

  bool started_ = false;
  Restrictions restrictions_;
  std::uint64_t version_ = 0;  // of the latest change that was sent
  std::deque<Unsent> unsent_;
  Pace pace_;
  std::map<std::uint64_t, Stakes> unconfirmed_;
  std::multimap<MonoTime, Sending> retries_;
  std::deque<std::pair<MonoTime, std::uint64_t>> delayed_;  // confirmations
  std::deque<std::pair<std::uint64_t, Done>> waiters_;      // by the version that they wait for

  // The changes from the oldest that is unconfirmed or unanswered, and how many of those each
  // still waits for.
  std::map<std::uint64_t, std::pair<pb::Update, int>> in_flight_;
  std::map<PeerRef, std::uint64_t> sent_ahead_;  // the latest version
  std::vector<Done> after_direct_send_;
  MonoTime sends_directly_until_ = {};

  std::deque<std::pair<wire::GroupName, MonoTime>> ended_;
  bool tells_ended_ = false;
  MonoTime told_ended_at_ = {};
  MonoTime remind_at_ = never;
  MonoTime reminded_at_ = {};
  unsigned quick_reminders_ = 0;
  bool asks_doubts_ = false;                    // a suspicion has turned out to be serious
  std::pair<std::uint64_t, MonoTime> doubted_;  // the latest version that not all have confirmed
  std::map<std::uint64_t, MonoTime> given_up_;  // recent ones, and when the wait for each ended
};

}  // namespace canopy::interest
