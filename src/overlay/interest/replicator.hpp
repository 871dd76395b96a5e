// Keeps this peer's table up to date. It joins the table's group, copies the table from a
// neighbour, applies the updates that follow, and fetches what it has missed. It also decides
// whether publishers may use the table and its routes. No I/O. Not thread-safe.
#pragma once

#include "overlay/interest/advertiser.hpp"
#include "overlay/interest/liveness.hpp"
#include "overlay/interest/name_records.hpp"

namespace canopy::interest {

class Replicator {
 public:
  struct Hooks {
    // `heard` says that the update came from its owner, rather than from a third peer.
    std::function<void(const Table::News&, bool heard)> news;
    // The root's digest has arrived.
    std::function<void()> digest;
    // Routes have been enabled or disabled.
    std::function<void()> routes_changed;
  };

  Replicator(const Host& host, Table& table, Index& index, Advertiser& advertiser, Rounds& rounds,
             NameRecords& names, Hooks hooks)
      : host_(host),
        table_(table),
        index_(index),
        advertiser_(advertiser),
        rounds_(rounds),
        names_(names),
        hooks_(std::move(hooks)) {}

  // Call it once the peer is active in the ring.
  void start();
  // Calls `task` when the table is loaded, or after ten heartbeats at most. That may be
  // within the call.
  void when_loaded(std::function<void()> task);
  // Whether publishes must wait for the table. They also wait after this process has been paused,
  // because routes would otherwise bypass a group that was created meanwhile. This call may start
  // the fetch that ends that wait.
  bool is_loading();
  // Call it after each input of the peer.
  void refresh_after_pause();
  // Whether it has a neighbour's table and records of created names, or has found no neighbour.
  bool is_loaded() const noexcept { return loaded_; }
  void depart();
  const Id& group() const noexcept { return group_; }

  void on_sign(const pb::Sign& sign) { liveness_.on_sign(sign); }
  // Implements scribe::Events::defers_ack.
  bool defers_ack(const wire::Multicast& message) const;

  // Events of any group. on_multicast returns whether the message was for this class.
  bool on_multicast(const wire::Multicast& message);
  void on_lost(const Id& group);
  void on_detached(const Id& group);
  void on_frame(PeerRef from, const pb::Frame& frame);

  void tick();

 private:
  void join();
  void apply(const pb::Update& update, PeerRef from = {});
  void apply_serialized(std::string_view bytes);
  void on_round(const wire::MessageId& id, const pb::Round& round);
  void compare_with_parent();
  void fetch_table();
  Duration fetch_pause() const;
  bool is_awaited_root() const;
  void repair();
  PeerRef parent() const;
  void answer(PeerRef to, const pb::Fetch& fetch);
  void set_loaded();
  void update_state();

  const Host& host_;
  Table& table_;
  Index& index_;
  Advertiser& advertiser_;
  Changes& changes_ = advertiser_.changes();
  Rounds& rounds_;
  NameRecords& names_;
  const Hooks hooks_;
  Liveness liveness_{host_, table_, rounds_, changes_};
  const Id group_ = table_group_id();

  bool loaded_ = false;
  bool departed_ = false;
  // These say until when this peer's own entries, and its publishes and joins, wait for the table.
  // Each is `never` before start(), and zero once its wait has ended.
  MonoTime announce_at_ = never;
  MonoTime hold_until_ = never;
  std::deque<std::function<void()>> held_;         // These are the tasks of when_loaded().
  std::map<PeerRef, pb::Fetch> deferred_fetches_;  // These wait until the table is loaded.

  unsigned fetches_ = 0;  // This counts the attempts of the current fetch.
  // The peers that were asked, and the number of pages that each has sent so far.
  std::map<PeerRef, std::uint32_t> sources_;

  // While the table has routes of single names, a tick is due then. Its delay reveals a pause.
  MonoTime awake_at_ = never;
  MonoTime active_at_ = {};         // The peer handled its latest input then.
  MonoTime refresh_until_ = never;  // After a pause, publishes wait for a fetch until then.
  MonoTime join_at_ = never;
  MonoTime fetch_at_ = never;
  MonoTime repair_at_ = never;
  unsigned skipped_digests_ = 0;
  unsigned repairs_ = 0;  // This counts the consecutive requests to the parent, for their backoff.
  bool repairs_from_owners_ = false;  // The next repair asks the owners at once.
  PeerRef last_repaired_;             // The next repair continues after this owner.
};

}  // namespace canopy::interest
