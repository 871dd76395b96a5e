// Replicates the catalogs of file groups, and finds the newest copy. README.md has the protocol.
// For the overlay's thread. The constructor's arguments must outlive it.
#pragma once

#include <canopy/inspect.hpp>

#include "overlay/calls/transport.hpp"
#include "overlay/peer/catalogs/catalog_store.hpp"
#include "overlay/scribe/overlay_peer.hpp"

namespace canopy::peer {

// How sure a peer is that no newer catalog exists. The values are on the wire, and the highest
// among several answers counts.
enum class Certainty : std::uint8_t {
  complete = 0,
  partial = 1,   // Peers are missing. The reader uses the result, and asks again later.
  doubtful = 2,  // The reader must not use the result yet.
};

class CatalogReplicas {
 public:
  using Task = CatalogStore::Task;
  using Found = std::function<void(const std::optional<wire::Multicast>&, Certainty)>;

  CatalogReplicas(scribe::OverlayPeer& overlay, wire::TaskEnv& env, calls::Transport& transport,
                  const NodeState& state)
      : overlay_(overlay), env_(env), transport_(transport), state_(state) {}

  // `count_missing` gives the number of this peer's lasting neighbours that are away.
  void open(std::vector<CatalogCopy> stored, CatalogStore::Write write,
            std::function<std::size_t()> count_missing);
  // This peer has restarted, and may have missed catalogs.
  void returned();
  CatalogStore& store() noexcept { return store_; }

  // This peer has published a catalog. Calls `done` once it is stored. It waits at most 3 s for
  // other peers, and 40 s for its own disk.
  void published(const wire::GroupName& name, const std::string& token,
                 const wire::Multicast& message, Task done);
  // A catalog has come through the group's tree.
  void received(const wire::GroupName& name, const wire::Multicast& message);
  // Gives a member the best catalog, or else `live`, which is the tree's last message.
  void find(const wire::GroupName& name, const std::string& token,
            const std::optional<wire::Multicast>& live, bool needs_majority, const Found& done);
  // Answers another peer's SYNC_CATALOG call.
  void serve(const PeerDescriptor& from, durable::Call&& call, const durable::OnAnswer& done);

 private:
  using Synced = std::function<void(Certainty)>;
  // Whether the caller sends its own copy.
  enum class Push : std::uint8_t {
    no,
    if_better,  // It sends the copy in a second call, if the digests still differ after the first.
    at_once,
  };
  struct Terms {
    Push push = Push::if_better;
    bool relay = false;  // The callee first synchronizes with its neighbours.
    wire::ProofRef proof = {};
  };

  // The neighbours' answers about one group. All readers at this peer share them.
  struct Search {
    struct Answer {
      MonoTime time;
      Certainty certainty = Certainty::complete;
    };
    std::map<std::uint64_t, Answer> answers;  // by the neighbour's boot mark
    std::vector<Synced> readers;              // They wait for the calls that are under way.
  };

  void look_up(const wire::GroupName& name,
               const std::function<void(const wire::GroupState*)>& done);
  void keep(const wire::GroupState& group, const wire::Multicast& message, bool is_checked);
  void adopt(const wire::GroupState& group, CatalogCopy copy);
  void sync_with(const PeerDescriptor& other, const wire::GroupState& group, const Terms& terms,
                 const Synced& done);
  void sync_with_root(const wire::GroupState& group, const Terms& terms, const Synced& done);
  void sync_with_neighbors(const wire::GroupState& group, const Terms& terms, const Synced& done);
  void search(const wire::GroupState& group, const wire::ProofRef& proof, const Synced& done);
  void end_search(const Id& id, Certainty certainty);
  void answer(const PeerDescriptor& from, const durable::Call& call, const wire::GroupState& group,
              const durable::OnAnswer& done);
  wire::Peers keepers(const Id& group) const;
  bool has_majority() const;
  Certainty require_majority(Certainty certainty);
  Certainty own_certainty();
  void schedule_review();
  void review(const Id& id);

  scribe::OverlayPeer& overlay_;
  wire::TaskEnv& env_;
  calls::Transport& transport_;
  const NodeState& state_;
  CatalogStore store_{env_};
  std::function<std::size_t()> count_missing_;
  std::optional<MonoTime> returned_at_;  // while this peer waits for its neighbours
  bool has_warned_of_wait_ = false;
  bool has_warned_of_minority_ = false;
  bool is_review_scheduled_ = false;
  std::map<Id, Search> searches_;
  std::size_t open_calls_ = 0;
  std::size_t open_lookups_ = 0;
};

}  // namespace canopy::peer
