// Requests of others that this node's members are to reply to.
//
// Whoever has a request asks the asker from time to time whether it still waits:
// by that it learns of a cancellation that has passed it by, and the asker that
// its request is in good hands. Replies are sent again until they are
// acknowledged. A request is over here when everybody has replied, when its time
// is up, when the asker waits no longer, or when it is gone.
//
// A part of a Scribe node; shares its Environment. Takes no memory before it is used. Not
// thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <vector>

#include "base/quota.hpp"
#include "overlay/scribe/common/environment.hpp"
#include "overlay/scribe/common/operations.hpp"
#include "overlay/scribe/publish/link_transit.hpp"
#include "overlay/scribe/request/request_map.hpp"

namespace canopy::scribe {

class Replier {
 public:
  // Receives the messages for requests that this node made itself.
  using ToAsker = std::variant<wire::Reply, wire::RequestCheck>;
  using LocalAsker = std::function<void(const ToAsker& message)>;

  // Which responder has a request to one member, and when it began.
  struct Work {
    Id group;
    MonoTime since{};
  };

  Replier(Environment& core, LocalAsker asker) : core_(core), asker_(std::move(asker)) {}

  // How many more requests may be open.
  std::uint32_t room() const;
  // Refusals do not count.
  bool has_unacknowledged_replies() const;
  // Whether replies of this total size would be accepted.
  bool has_room_for(std::size_t bytes) const { return !state_ || state_->room.has_room_for(bytes); }
  // This node's member has taken it.
  void open(const wire::MessageId& id, PeerRef asker, MonoTime deadline, const Work& work);
  // Null unless the request is to one member, and has no reply yet.
  const Work* work_on(const wire::MessageId& id);
  // This node's members have got it, and so many will reply.
  void open(const wire::Multicast& request, std::size_t replies);

  // One of the replies. Done when the asker has it; not_awaited, too_large,
  // queue_full (nothing has happened), timed_out, unreachable, shutting_down. Returns
  // whether it was sent.
  bool reply(const wire::MessageId& id, std::uint32_t status, Buffer body, Completion done);
  // In place of one.
  void decline(const wire::MessageId& id, bool leaving = false);

  void on(PeerRef from, const wire::ReplyAck& ack);
  void on(PeerRef from, const wire::RequestCancel& cancel);

  void peer_failed(PeerRef peer);
  void shut_down();
  void tick();
  MonoTime next_deadline() const {
    return state_ && !state_->timers.empty() ? state_->timers.begin()->first : never;
  }

 private:
  struct Unacked {
    wire::Reply message;
    Completion done;                 // empty: nobody waits
    std::uint64_t transmission = 0;  // in Open::transit
  };
  using Timers = std::multimap<MonoTime, wire::MessageId>;
  struct Open {
    PeerRef asker;
    MonoTime deadline{};
    std::size_t outstanding = 0;  // replies that are still to come from here
    std::uint32_t replies = 0;    // that were sent
    std::map<std::uint32_t, Unacked> unacked;
    std::optional<Work> work;  // unless it is to all members
    Duration pause{};          // until it asks again
    MonoTime due = never;      // of that; its timer may be earlier
    unsigned unanswered = 0;   // times that it has asked since it heard of the asker
    std::optional<Timers::iterator> timer;
    LinkTransit transit;
  };
  using Requests = RequestMap<Open>;
  struct State {
    explicit State(const Config& config);
    Requests open;
    Quota room;  // for unacknowledged replies
    Timers timers;
  };

  State& ensure();
  Open* find(const wire::MessageId& id);
  void add(const wire::MessageId& id, PeerRef asker, MonoTime deadline, std::size_t replies,
           const std::optional<Work>& work);
  void send(Open& open, wire::Reply reply, Completion done);
  void ask_again(const wire::MessageId& id, Open& open);
  void schedule(const wire::MessageId& id, Open& open);
  void start_timer(const wire::MessageId& id, Open& open);
  void acknowledged(Open& open, std::uint32_t number);
  void close(const wire::MessageId& id, boost::system::error_code reason);
  template <class Message>
  void tell(PeerRef asker, const Message& message);

  Environment& core_;
  LocalAsker asker_;
  std::unique_ptr<State> state_;
};

}  // namespace canopy::scribe
