// Finds out when a lasting peer that has joined the ring has received the states that it is to
// keep. Until then it is not ready, and its lack of a state does not mean that there is none.
//
// It asks its lasting leaves until none of them has copies queued for it, and one of those has
// caught up itself. It gives up after Config::child_expiry. Not thread-safe.
#pragma once

#include "overlay/scribe/common/environment.hpp"

namespace canopy::scribe {

class CatchUp {
 public:
  explicit CatchUp(Environment& core) : core_(core) {}

  void activated();
  bool is_complete() const { return core_.pastry.active() && !progress_; }

  // The answer to a RootStateRequest with the nonce 0.
  void on_reply(PeerRef from, const wire::RootStateReply& reply);
  void peer_failed(PeerRef peer);
  // Call it only when next_deadline() is due.
  void tick();
  MonoTime next_deadline() const { return progress_ ? progress_->ask_at : never; }

 private:
  struct Progress {
    wire::Peers awaited;      // These leaves have not said yet that they owe no copies.
    wire::Peers silent;       // These have not answered the latest question.
    bool has_source = false;  // A peer that has caught up itself has sent everything.
    MonoTime started{};
    MonoTime copies_seen_at{};  // When a leaf last said that it owes copies, or the start.
    MonoTime ask_at{};
  };

  // Once all have answered, finishes or schedules the next questions.
  void advance();

  Environment& core_;
  std::unique_ptr<Progress> progress_;  // It exists only while this node is catching up.
};

}  // namespace canopy::scribe
