// Finds other members for the work that a subscriber has left undone: a queue member's messages, or
// anycasts. This peer sends them again as their publisher, so the original publisher need not be
// running.
//
// Work waits here while the other members have no room. A peer that departs meanwhile transfers it
// to a neighbour, which goes on waiting. No I/O. Not thread-safe.
#pragma once

#include <map>
#include <set>

#include "overlay/delivery/departure_deadlines.hpp"
#include "overlay/interest/host.hpp"
#include "overlay/wire/batch.hpp"

namespace canopy::delivery {

class Handbacks {
 public:
  struct Destination {
    wire::GroupName name;  // The subscriber had joined this name.
    std::string queue;     // It is empty for anycasts.
    scribe::TokenKey key = nullptr;
  };
  struct Outcome {
    std::uint64_t passed_on = 0;  // Other members have taken these, or they wait for room.
    std::uint64_t discarded = 0;
    bool kept = false;  // No member has taken anything, so the caller keeps what it can.
  };
  using Report = std::function<void(const Outcome&)>;

  struct Hooks {
    // As Parts::publish, for a named batch.
    std::function<void(const std::string& creator, Buffer, scribe::PublishCompletion,
                       const scribe::PublishTerms&)>
        publish;
    // Passes to add() the waiting jobs that their publishers will not send again. Then it fails all
    // publishes that wait for a member with shutting_down.
    std::function<void()> abandon_publishes;
    std::function<bool()> has_waiting_jobs;   // It says whether abandon_publishes may add any.
    std::function<void()> stop_keeping_jobs;  // Jobs that start to wait now will not be collected.
    std::function<void(const Destination&, std::uint64_t count, errc reason)> discarded = {};
  };

  Handbacks(const interest::Host& host, Hooks hooks) : host_(host), hooks_(std::move(hooks)) {}

  void on_discarded(decltype(Hooks::discarded) hook) { hooks_.discarded = std::move(hook); }

  // A queue's batches are named, with key hashes as numbers. If no member takes any message,
  // `keepable` of them stay with the caller and do not count as discarded. `report` is called once,
  // within a heartbeat, and possibly within this call.
  void add(Destination to, std::vector<wire::Batch> batches, std::uint64_t keepable, Report report);
  // Calls `done` when no work is left here, which may be at once, or after `time_max`. Work that
  // keeps leaving over a slow link extends that time up to twentyfold.
  // Work that is added afterwards is discarded.
  void depart(Duration time_max, std::function<void()> done);
  // Discards what is left.
  void close();

  void on_transfer(PeerRef from, const interest::pb::Transfer& transfer, const Buffer& body);
  void on_answer(PeerRef from, const interest::pb::Transfer& answer);
  void tick();

  std::uint64_t handed_back() const noexcept { return handed_back_; }
  std::uint64_t discarded() const noexcept { return discarded_; }

 private:
  enum class Phase : std::uint8_t {
    serving,       // The peer hands work back, and accepts transfers from its neighbours.
    departing,     // It still hands its own work back, but accepts no transfers.
    transferring,  // It sends what is left to `successor_`, or is looking for one.
    closed,        // It holds no work, and discards what is added.
  };
  using Batches = std::map<std::uint64_t, wire::Batch>;  // by the number of their first message

  // The work of one call of add(), or the work that neighbours have transferred for one
  // destination.
  struct Backlog {
    Destination to;
    Report report = {};  // It is empty once it has been called.
    MonoTime report_at = never;
    std::uint64_t keepable = 0;
    Batches unsent = {};
    Batches transferred = {};  // The successor has been sent these, and has not answered yet.
    std::size_t sending = 0;   // This many batches are on their way.
    std::size_t bytes = 0;
    std::size_t largest = 0;  // This is the size of the largest batch.
    std::uint64_t total = 0;
    std::uint64_t open = 0;    // This many messages have been neither taken nor given up.
    std::uint64_t failed = 0;  // This many have been given up, and not yet counted as discarded.
    errc reason = {};
    MonoTime failing_since = never;
    MonoTime retry_at = {};
  };

  bool has_room() const noexcept;
  void append(Backlog& backlog, wire::Batch batch);
  bool accept(const interest::pb::Transfer& transfer, const Buffer& body);
  void advance(std::uint64_t number, Backlog& backlog);
  void send(std::uint64_t number, Backlog& backlog, std::uint64_t first, const wire::Batch& batch);
  void transfer(std::uint64_t number, Backlog& backlog, std::uint64_t first,
                const wire::Batch& batch);
  bool should_retry(Backlog& backlog, errc error);
  void give_up(Backlog& backlog, std::uint64_t count, errc reason);
  void account(Backlog& backlog);
  void seek_successor();
  void note_progress(std::size_t bytes);
  void note_discarded(const Destination& to, std::uint64_t count, errc reason);
  void finish_departure();
  void wake_at(MonoTime time);

  const interest::Host& host_;
  Hooks hooks_;
  std::map<std::uint64_t, Backlog> backlogs_;
  std::uint64_t last_backlog_ = 0;
  std::size_t bytes_ = 0;
  MonoTime due_ = never;
  std::uint64_t handed_back_ = 0;
  std::uint64_t discarded_ = 0;

  Phase phase_ = Phase::serving;
  DepartureDeadlines deadlines_;
  // This counts the recent losses, and names the destination of the latest.
  interest::pb::Transfer recent_loss_;
  MonoTime recent_loss_until_ = {};
  PeerRef successor_;
  std::size_t candidates_ = 0;      // This many neighbours have not answered seek_successor() yet.
  std::function<void()> departed_;  // It is set from depart() until the departure has finished.
};

}  // namespace canopy::delivery
