// The receiving side of channels (sender.hpp). It gives each publisher's messages to this peer's
// queue members, direct subscriptions and routes: once, in order, and as far as they have room.
// All three kinds are called members here. Not thread-safe.
#pragma once

#include <map>
#include <set>
#include <span>

#include <boost/unordered/unordered_flat_map.hpp>

#include "overlay/interest/host.hpp"
#include "overlay/wire/named_batch.hpp"

namespace canopy::channel {

class Receiver {
 public:
  // What a member would take now.
  struct Room {
    std::uint32_t messages = 0;
    bool lagging = false;     // It takes messages only by dropping others.
    bool gone = false;        // It will never take another message.
    bool overshoots = false;  // It takes what is in flight even without room.
    bool drops = false;       // It is a route, and all its subscribers have the policy `drop`.
  };

  // Consecutive messages of one delivery, all well-formed.
  struct Share {
    wire::MessageId publisher;
    wire::Batch batch = {};                    // A named batch.
    std::span<const std::uint64_t> keys = {};  // Empty if no message of the delivery has a key.
    bool handed_back = false;
    bool refusable = false;  // The delivery has no other share.
  };

  // None of these functions may call the Receiver.
  class Member {
   public:
    virtual Room room() = 0;
    virtual void add(const Share& share) = 0;

    // This follows the shares of a delivery. A member that has just left may return false to refuse
    // a refusable share.
    virtual bool commit() = 0;
    // A publisher has dropped this many messages for it. A count of 0 means a possible loss.
    virtual void missed(std::uint64_t /*count*/, LossCause /*cause*/) {}
    // A publisher sends the messages of its route through the tree.
    virtual void diverted() {}

   protected:
    ~Member() = default;
  };

  // `send` must not call back.
  Receiver(const interest::Host& host, interest::SendFrame send)
      : host_(host), send_(std::move(send)) {}

  void add(std::uint64_t id, Member& member, bool is_route) { members_[id] = {&member, is_route}; }
  void remove(std::uint64_t id);
  void remove_all();
  // Tells the publishers that are waiting for this member.
  void room_changed(std::uint64_t id);
  void report_missed(std::uint64_t id, std::uint64_t count = 0,
                     LossCause cause = LossCause::peer_failure);
  // Reports a possible loss to all routes, to all other members, or to both.
  void report_missed_to_all(bool routes, bool direct);
  void report_diverted(std::uint64_t id);

  void on_delivery(PeerRef from, const interest::pb::Delivery& delivery, const Buffer& body);
  void tick();

 private:
  struct Inlet {
    Member* member = nullptr;
    bool is_route = false;
    // A receipt has said that it drops. From then on, every receipt says whether it still does.
    bool has_dropped = false;
    bool touched = false;    // The current delivery has messages for it.
    std::uint32_t left = 0;  // It would take this many more messages of that delivery.
  };
  // How far one channel has got in its latest attempt.
  struct Stream {
    std::uint64_t attempt = 0;
    std::uint64_t next = 0;
    bool refused = false;  // Nothing more is taken in this attempt.
    bool used = false;     // A frame has come since the last sweep.
  };
  // Names a channel, or a member as one publisher sees it.
  struct Address {
    std::uint64_t id = 0;  // The id of the member, or of the sender of a shared channel.
    PeerRef publisher = PeerRef(0);
    bool shared = false;

    friend auto operator<=>(const Address&, const Address&) = default;
  };

  Room room_of(std::uint64_t id) const;
  std::uint32_t room_in(const interest::pb::Delivery& delivery, std::uint64_t id);
  void take(PeerRef from, Stream& stream, const interest::pb::Delivery& delivery,
            const Buffer& body);
  void give(const Share& share, std::span<const std::uint64_t> ids);
  void give_to(std::uint64_t id, const Share& share);

  void send_receipts();
  interest::pb::Frame receipt_for(const Address& channel);
  interest::pb::Receipt& describe(const Address& member, const Room& room,
                                  interest::pb::Frame& frame);

  const interest::Host& host_;
  const interest::SendFrame send_;
  boost::unordered_flat_map<std::uint64_t, Inlet> members_;
  std::map<Address, Stream> streams_;  // Streams outlive their members, to say how far they got.
  std::set<Address> waiting_;          // The last receipt for these members offered no room.
  // The members that the current delivery names: those that are here, and those that have gone.
  std::vector<std::pair<std::uint64_t, Inlet*>> touched_;
  std::set<std::uint64_t> absent_;
  std::set<Address> unanswered_;  // The receipts of these channels are being delayed.
  MonoTime answer_at_ = never;
  MonoTime sweep_at_ = never;
  MonoTime poll_at_ = never;
};

}  // namespace canopy::channel
