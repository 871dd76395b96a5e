// Keeps this peer's table up to date. It joins the table's group, copies the table from a
// neighbour, applies the updates that follow, and fetches what it has missed.
#pragma once

#include "overlay/interest/advertiser.hpp"
#include "overlay/interest/liveness.hpp"
#include "overlay/interest/name_records.hpp"
#include "overlay/wire/hello.hpp"

namespace canopy::interest {

class Replicator {
 public:
  struct Hooks {
    // `heard` says that the update came from its owner, rather than from a third peer.
    std::function<void(const Table::News&, bool heard)> news;
    std::function<void()> digest;
    // Routes, or shared rounds, have begun or ended.
    std::function<void()> upkeep_changed;
  };

  Replicator(const Host& host, Table& table, Index& index, Advertiser& advertiser, Rounds& rounds,
             SingleUpdates& singles, NameRecords& names, Hooks hooks)
      : host_(host),
        table_(table),
        index_(index),
        advertiser_(advertiser),
        rounds_(rounds),
        singles_(singles),
        names_(names),
        hooks_(std::move(hooks)) {}

  // Call it once the peer is active in the ring.
  void start();
  // Calls `task` when the table is loaded, or after a heartbeat at most; possibly within the call.
  void when_loaded(std::function<void()> task);
  // Whether publishes must wait for that. They do again after this process has been paused, because
  // routes would otherwise bypass a group that was created meanwhile.
  bool is_loading();
  // Whether it has a neighbour's table and records of created names, or has found no neighbour.
  bool is_loaded() const noexcept { return loaded_; }
  void depart();
  const Id& group() const noexcept { return group_; }

  // A link to a peer with these features was opened, or a link was closed.
  void on_link(PeerRef peer, std::optional<std::uint64_t> features);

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
  void fetch_table();
  Duration fetch_pause() const;
  bool is_awaited_root() const;
  void repair();
  PeerRef parent() const;
  void answer_askers();
  void review_restrictions();
  bool forbids_routes() const;
  bool may_answer(PeerRef asker) const;
  void answer(PeerRef to, const pb::Fetch& fetch);
  void set_loaded();
  void update_state();

  const Host& host_;
  Table& table_;
  Index& index_;
  Advertiser& advertiser_;
  Changes& changes_ = advertiser_.changes();
  Rounds& rounds_;
  SingleUpdates& singles_;
  NameRecords& names_;
  const Hooks hooks_;
  Liveness liveness_{host_, table_, rounds_, changes_, singles_};
  const Id group_ = table_group_id();

  bool loaded_ = false;
  bool departed_ = false;
  MonoTime hold_until_ = never;
  std::deque<std::function<void()>> held_;
  std::map<PeerRef, pb::Fetch> askers_;  // waiting until this peer can answer

  unsigned fetches_ = 0;                      // since the last one that was answered
  std::map<PeerRef, std::uint32_t> sources_;  // the peers asked, and their pages so far

  // The linked peers that lack a feature. They are remembered for a while after the last has gone.
  struct OlderPeers {
    std::uint64_t feature = 0;
    std::set<PeerRef> linked = {};
    MonoTime until = never;

    bool any() const noexcept { return !linked.empty() || until != never; }
  };
  OlderPeers without_table_{wire::feature::interest_table};
  OlderPeers without_routes_{wire::feature::routes};
  OlderPeers without_rounds_{wire::feature::shared_rounds};
  bool announces_older_peer_ = false;
  // No shared round is on its way any more, so a peer that ignores them can copy the table.
  bool rounds_have_ended_ = false;

  MonoTime awake_at_ = never;
  MonoTime refresh_until_ = never;
  MonoTime join_at_ = never;
  MonoTime fetch_at_ = never;
  MonoTime repair_at_ = never;
  unsigned skipped_digests_ = 0;
  unsigned repairs_ = 0;  // in a row
  bool repairs_from_owners_ = false;
  PeerRef last_repaired_;  // only compared
};

}  // namespace canopy::interest
