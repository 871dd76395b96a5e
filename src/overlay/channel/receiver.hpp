// The receiving side of channels (sender.hpp). It gives each publisher's messages to this peer's
// queue members, direct subscriptions and routes: once, in order, and as far as they have room.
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
  struct Room {
    std::uint32_t messages = 0;
    bool lagging = false;     // it takes messages only by dropping others
    bool gone = false;        // it will never take another
    bool overshoots = false;  // it takes what is in flight even without room
    bool drops = false;       // it is a route, and all its subscribers have the policy `drop`
  };

  // Consecutive messages of one delivery, all well-formed.
  struct Share {
    wire::MessageId publisher;
    wire::Batch batch = {};                    // a named one
    std::span<const std::uint64_t> keys = {};  // empty if no message of the delivery has one
    bool handed_back = false;
    bool refusable = false;  // the delivery has no other share
  };

  // No function may call Receiver.
  class Member {
   public:
    virtual Room room() = 0;
    virtual void add(const Share& share) = 0;
    // Follows a delivery's shares. It may return false for a refusable one, if it has just left.
    virtual bool commit() = 0;
    // A publisher has dropped so many messages for it. With 0, it may have.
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
  bool contains(std::uint64_t id) const { return members_.contains(id); }
  // When the id of a former member may be announced again. A publisher of ae117b8c that was told of
  // its end passes it over until one of its ticks has found the id missing from the table.
  MonoTime reusable_at(std::uint64_t id) const;
  // Tells the publishers that are waiting for this member.
  void room_changed(std::uint64_t id);
  void report_missed(std::uint64_t id, std::uint64_t count = 0,
                     LossCause cause = LossCause::peer_failure);
  void report_missed_to_all(bool routes, bool direct);
  void report_diverted(std::uint64_t id);

  void on_delivery(PeerRef from, const interest::pb::Delivery& delivery, const Buffer& body);
  void tick();

 private:
  struct Inlet {
    Member* member = nullptr;
    bool is_route = false;
    bool has_dropped = false;  // from then on, every receipt says whether it drops
    bool touched = false;      // by the current delivery
    std::uint32_t left = 0;    // what it would still take of that
  };
  struct Stream {
    std::uint64_t attempt = 0;
    std::uint64_t next = 0;
    bool refused = false;
    bool used = false;  // since the last sweep
  };
  struct Address {
    std::uint64_t id = 0;  // of a member, or of the sender of a shared channel
    PeerRef publisher = PeerRef(0);
    bool shared = false;

    friend auto operator<=>(const Address&, const Address&) = default;
  };

  Room room_of(std::uint64_t id) const;
  std::uint32_t room_in(const interest::pb::Delivery& delivery, std::uint64_t id);
  void take(PeerRef from, Stream& stream, const interest::pb::Delivery& delivery,
            const Buffer& body);
  void send_receipts();
  interest::pb::Frame receipt_for(const Address& channel);
  interest::pb::Receipt& describe(const Address& member, const Room& room,
                                  interest::pb::Frame& frame);

  const interest::Host& host_;
  const interest::SendFrame send_;
  boost::unordered_flat_map<std::uint64_t, Inlet> members_;
  std::map<Address, Stream> streams_;  // they outlive their members, to say how far they got
  std::set<Address> waiting_;          // members whose last receipt offered no room
  std::map<std::uint64_t, MonoTime> gone_at_;  // when a receipt last said so
  // The members that the current delivery names.
  std::vector<std::pair<std::uint64_t, Inlet*>> touched_;
  std::set<std::uint64_t> absent_;
  std::set<Address> unanswered_;  // channels
  MonoTime answer_at_ = never;
  MonoTime sweep_at_ = never;
  MonoTime poll_at_ = never;
};

}  // namespace canopy::channel
