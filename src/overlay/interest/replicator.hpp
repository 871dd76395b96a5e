// Keeps this peer's table up to date. It joins the table's group, copies the table from a
// neighbour, applies the updates that follow, fetches what it has missed, and forgets silent
// owners.
#pragma once

#include "overlay/interest/advertiser.hpp"
#include "overlay/wire/hello.hpp"

namespace canopy::interest {

class Replicator {
 public:
  // `heard` says that the update came from its owner, rather than from a third peer.
  using OnNews = std::function<void(const Table::News&, bool heard)>;

  Replicator(const Host& host, Table& table, Index& index, Advertiser& advertiser, OnNews on_news)
      : host_(host),
        table_(table),
        index_(index),
        advertiser_(advertiser),
        on_news_(std::move(on_news)) {}

  // Call it once the peer is active in the ring.
  void start();
  // Calls `task` when the table is loaded, or after a heartbeat at most; possibly within the call.
  void when_loaded(std::function<void()> task);
  // Whether publishes must wait for that. They do again after this process has been paused, because
  // routes would otherwise bypass a group that was created meanwhile.
  bool is_loading();
  void depart();
  const Id& group() const noexcept { return group_; }

  // A link to a peer with these features was opened, or a link was closed.
  void on_link(PeerRef peer, std::optional<std::uint64_t> features);

  // Events of any group. on_multicast returns whether the message was for this class.
  bool on_multicast(const wire::Multicast& message);
  void on_lost(const Id& group);
  void on_detached(const Id& group);
  void on_frame(PeerRef from, const pb::Frame& frame);

  void tick();
  void collect_peers(std::vector<PeerRef>& in_use) const;

 private:
  void join();
  void apply(const pb::Update& update, PeerRef from = {});
  void fetch_table();
  void answer(PeerRef to, const pb::Fetch& fetch);
  void set_loaded();
  void update_state();

  const Host& host_;
  Table& table_;
  Index& index_;
  Advertiser& advertiser_;
  const OnNews on_news_;
  const Id group_ = scribe::group_id(table_group(), Id::bits);

  bool loaded_ = false;
  bool departed_ = false;
  MonoTime hold_until_ = never;
  std::deque<std::function<void()>> held_;
  std::map<PeerRef, pb::Fetch> askers_;  // waiting until this peer has loaded its own table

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

  MonoTime awake_at_ = never;
  MonoTime refresh_until_ = never;
  MonoTime join_at_ = never;
  MonoTime fetch_at_ = never;
  MonoTime repair_at_ = never;
  MonoTime age_at_ = never;
};

}  // namespace canopy::interest
