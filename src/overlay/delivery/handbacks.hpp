// Finds other members for the work that a subscriber has left undone: a queue member's messages, or
// anycasts. This peer sends them again as their publisher, so the first one need not be running.
//
// Work waits here while the other members have no room. A peer that departs meanwhile transfers it
// to a neighbour, which goes on waiting. No I/O. Not thread-safe.
#pragma once

#include <map>
#include <set>

#include "overlay/interest/host.hpp"
#include "overlay/wire/batch.hpp"

namespace canopy::delivery {

class Handbacks {
 public:
  struct Destination {
    wire::GroupName name;  // that the subscriber had joined
    std::string queue;     // empty for anycasts
    scribe::TokenKey key = nullptr;
  };
  struct Outcome {
    std::uint64_t passed_on = 0;  // taken by other members, or waiting for room
    std::uint64_t discarded = 0;
    bool kept = false;
  };
  using Report = std::function<void(const Outcome&)>;

  struct Hooks {
    // As Parts::publish, for a named batch.
    std::function<void(const std::string& creator, Buffer, scribe::PublishCompletion,
                       const scribe::PublishTerms&)>
        publish;
    // Fails the publishes that wait for a member with shutting_down, after adding the jobs
    // that their publishers will not send again.
    std::function<void()> abandon_publishes;
    std::function<bool()> has_waiting_jobs;   // that it would add
    std::function<void()> stop_keeping_jobs;  // it will add no more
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
  enum class Phase : std::uint8_t { serving, departing, transferring, closed };
  using Batches = std::map<std::uint64_t, wire::Batch>;  // by the number of their first message

  struct Backlog {
    Destination to;
    Report report = {};  // until it has been called
    MonoTime report_at = never;
    std::uint64_t keepable = 0;
    Batches unsent = {};
    Batches transferred = {};  // and not yet accepted
    std::size_t sending = 0;   // batches
    std::size_t bytes = 0;
    std::size_t largest = 0;  // batch
    std::uint64_t total = 0;
    std::uint64_t open = 0;    // messages that were neither taken nor given up
    std::uint64_t failed = 0;  // given up, and not yet counted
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
  std::multiset<PeerRef> checking_;  // senders whose right to publish is looked up

  Phase phase_ = Phase::serving;
  MonoTime transfer_at_ = never;
  MonoTime close_at_ = never;
  MonoTime departs_since_ = {};
  Duration departure_time_ = {};
  interest::pb::Transfer recent_loss_;  // named after the latest
  MonoTime recent_loss_until_ = {};
  PeerRef successor_;
  std::size_t candidates_ = 0;  // neighbours that have not answered yet
  std::function<void()> departed_;
};

}  // namespace canopy::delivery
