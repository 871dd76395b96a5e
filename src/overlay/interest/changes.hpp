// Numbers and sends the changes to this peer's own entries, and tells callers when all peers have
// them. Changes are collected into updates, each of which gets the next version when it is sent. No
// I/O. Not thread-safe.
#pragma once

#include <deque>
#include <map>
#include <set>

#include "overlay/interest/reminders.hpp"
#include "overlay/interest/rounds.hpp"
#include "overlay/interest/table.hpp"

namespace canopy::interest {

class Changes {
 public:
  using Done = std::function<void()>;

  class Owner {
   public:
    // A change has been sent, and applied to this peer's table.
    virtual void on_news(const Table::News& news) = 0;
    // The peers have announced the groups that this filter matches. Unless the answer
    // `is_complete`, some of them have not done so in time.
    virtual void on_answered(std::uint64_t filter, bool is_complete) = 0;

   protected:
    ~Owner() = default;
  };

  Changes(const Host& host, Table& table, Rounds& rounds, Owner& owner)
      : host_(host), table_(table), rounds_(rounds), owner_(owner) {}

  // --- Each of these replaces a change to the same entry that has not been sent yet. ---

  // With `is_request`, Owner::on_answered() is called once all peers have answered.
  void set_filter(const Filter& filter, bool is_request);
  void remove_filter(const Filter& filter);
  void set_name(std::uint64_t hash, std::uint32_t flags);
  // Call it right after set_name() if that name has a new definition, which no publisher may miss.
  void mark_definition() { unsent_.back().defines = true; }
  void set_forbids_routes(bool forbids);

  // Calls `done` when all peers have the changes made so far, or the wait for them has timed out.
  void when_confirmed(Done done);

  bool has_unconfirmed_definitions() const;
  // Whether this peer has stopped waiting for a confirmation since that time.
  bool has_given_up_since(MonoTime time) const { return reminders_.has_given_up_since(time); }

  // Begins a head start. For a heartbeat, changes also go straight to the peers that this one sends
  // messages to, and to all owners if those are few. Calls `sent`, if given, once the changes so
  // far have been sent.
  void send_directly(Done sent);
  // Call it before sending messages to the peer, so that the changes of a head start arrive first.
  void send_ahead(PeerRef to) {
    if (!in_flight_.empty() && host_.env.now() < sends_directly_until_) send_in_flight(to);
  }

  // Whether this peer had stopped waiting for the change while a publisher was still without it.
  bool is_loss(std::uint64_t version, std::uint32_t publish_age_ms) const;
  void on_suspicion(const pb::Suspicion& suspicion);
  // Multicasts the notices to all peers.
  void report_overdue(const std::vector<pb::Overdue>& notices);
  // Sends a reminder soon, unless this peer has never had entries. After a loss in the table's
  // group, the reminder also lists the filters that this peer has removed.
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
  // The changes that will form one update.
  struct Unsent {
    std::map<std::uint64_t, pb::Filter> filters;
    std::set<std::uint64_t> requests;  // These are ids among `filters`.
    std::set<std::uint64_t> removed;
    std::map<std::uint64_t, std::uint32_t> names;
    std::size_t bytes = 0;
    bool needs_confirmation = false;
    bool defines = false;  // See mark_definition().
  };
  // What an update contains that a publisher must not miss.
  struct Contents {
    bool definition = false;  // A creator waits for this update.
    bool access_list = false;
    bool created_group = false;
  };
  struct InFlight {
    pb::Update update;
    int outcomes_left = 0;  // An update may wait for a confirmation, for answers, or for both.
  };
  // One update on its way.
  struct Sending {
    std::string body;
    std::uint64_t version = 0;  // It is 0 unless the update is a change.
    bool wants_confirmation = false;
    std::function<void(bool is_complete)> answered = {};
    unsigned attempts = 0;
  };

  Unsent& open(std::size_t bytes);
  pb::Update empty_update() const;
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
  Owner& owner_;

  bool started_ = false;
  bool forbids_routes_ = false;
  std::uint64_t version_ = 0;  // This is the version of the latest update that was sent.
  std::deque<Unsent> unsent_;
  Pace pace_;
  std::map<std::uint64_t, Contents> unconfirmed_;
  std::multimap<MonoTime, Sending> retries_;
  // The versions whose round was incomplete, with the time at which they count as confirmed.
  std::deque<std::pair<MonoTime, std::uint64_t>> delayed_;
  // The callers of when_confirmed(), with the version that each waits for.
  std::deque<std::pair<std::uint64_t, Done>> waiters_;

  // All updates from the oldest that is unconfirmed or unanswered, by version.
  std::map<std::uint64_t, InFlight> in_flight_;
  std::map<PeerRef, std::uint64_t> sent_ahead_;  // Each peer has been sent these versions directly.
  std::vector<Done> after_direct_send_;
  MonoTime sends_directly_until_ = {};

  Reminders reminders_;
};

}  // namespace canopy::interest
