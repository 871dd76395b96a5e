// Group states on their way to other peers: gathered into batches, one batch
// under way per peer and purpose, sent again until confirmed.
//
// No I/O: says what to send now. The states themselves are read when a batch
// leaves, so that the newest goes. Not thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "base/fifo.hpp"
#include "base/id.hpp"
#include "base/peer.hpp"
#include "base/time.hpp"

namespace canopy::scribe {

enum class Purpose : std::uint8_t {
  replica,   // to be kept, in case this node fails
  handover,  // the receiver is to be the root
  copy,      // like a replica, but from a peer that is not the root
};

class StateTransfers {
 public:
  static constexpr std::size_t batch_max = 64;
  // A batch ends at this size, well below the limit of a header, because its states may yet grow.
  static constexpr std::size_t batch_bytes_max = std::size_t{64} << 10;
  static constexpr unsigned attempts_max = 8;

  explicit StateTransfers(Duration retry_interval) : retry_interval_(retry_interval) {}

  void enqueue(PeerRef peer, Purpose purpose, const Id& group, MonoTime now);
  bool queued(PeerRef peer, Purpose purpose, const Id& group) const;

  // Somebody waits for the group's queued replicas, so they go in the next batches.
  void prefer(const Id& group);
  // The group is gone. Its replicas stay queued only for peers that are being sent one right now.
  void withdraw(const Id& group);

  // Whether anything waits for the peer, or for its confirmation.
  bool busy(PeerRef peer) const;
  bool has_copies() const;
  // As busy(), but also if the latest batch was given up.
  bool is_behind(PeerRef peer) const;

  struct Batch {
    PeerRef peer;
    Purpose purpose = Purpose::replica;
    std::uint32_t nonce = 0;
    std::vector<Id> groups;
    bool repeated = false;
  };
  // To send now. A peer that has not confirmed after attempts_max is given up
  // (its failure or the next refresh decides what then).
  std::vector<Batch> take_due(MonoTime now, Duration longer_wait = {},
                              const std::function<std::size_t(const Id&)>& size_of = nullptr);

  // A batch of one group that is still waiting, to be sent out of turn. The group leaves the
  // queue when this batch is confirmed, and is otherwise sent again in its turn.
  std::optional<Batch> copy_ahead(PeerRef peer, Purpose purpose, const Id& group);

  // What the peer has confirmed by this.
  std::optional<Batch> confirmed(PeerRef peer, std::uint32_t nonce, MonoTime now);

  // Groups that waited for the peer in vain.
  void cancel(PeerRef peer);
  void cancel(PeerRef peer, Purpose purpose, const Id& group);

  MonoTime next_deadline() const noexcept;

 private:
  struct Queue {
    std::map<Id, std::uint32_t> waiting;  // with the nonce of its batch out of turn, or 0
    std::vector<Id> under_way;
    Fifo<Id> preferred;
    std::map<std::uint32_t, Id> ahead;  // unconfirmed batches out of turn, by nonce
    std::uint32_t nonce = 0;
    unsigned attempts = 0;
    MonoTime due = never;  // to send the next batch, or the one under way again

    void stop_waiting(const Id& group);
  };
  std::map<std::pair<PeerRef, Purpose>, Queue> queues_;
  std::vector<PeerRef> given_up_;  // until they confirm a batch or are cancelled; only compared
  Duration retry_interval_;
  std::uint32_t last_nonce_ = 0;
};

}  // namespace canopy::scribe
