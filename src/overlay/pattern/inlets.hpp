// The member's side of queue groups and direct subscriptions. It takes each publisher's messages
// once and in order, as far as the member has room, and answers with receipts (dispatcher.hpp).
#pragma once

#include <map>

#include "overlay/pattern/host.hpp"
#include "overlay/wire/named_batch.hpp"

namespace canopy::pattern {

class Inlets {
 public:
  struct Room {
    std::uint32_t messages = 0;
    bool lagging = false;  // it takes messages only by dropping others
    bool gone = false;     // it will never take another
  };

  // Neither function may call Inlets.
  class Member {
   public:
    virtual Room room() = 0;
    // Takes a named batch whole, which is the start of the delivery. Returns false if the member
    // has just left.
    virtual bool take(const wire::MessageId& publisher, const wire::Batch& batch,
                      const interest::Delivery& delivery) = 0;

   protected:
    ~Member() = default;
  };

  // `send` must not call back.
  Inlets(const Host& host, SendFrame send) : host_(host), send_(std::move(send)) {}

  void add(std::uint64_t id, Member& member) { members_[id] = &member; }
  void remove(std::uint64_t id);
  void remove_all();
  bool contains(std::uint64_t id) const { return members_.contains(id); }
  // When the id of a former member may be announced again. A publisher of ae117b8c that was told of
  // its end passes it over until one of its ticks has found the id missing from the table.
  MonoTime reusable_at(std::uint64_t id) const;
  // Tells the publishers that are waiting for this member.
  void room_changed(std::uint64_t id);

  void on_delivery(PeerRef from, const interest::Delivery& delivery, const Buffer& body);
  void tick();
  void collect_peers(std::vector<PeerRef>& in_use) const;

 private:
  struct Stream {
    std::uint64_t attempt = 0;
    std::uint64_t next = 0;
    bool refused = false;
    bool waits = false;                    // the last receipt offered no room
    bool used = false;                     // since the last sweep
    std::optional<MonoTime> gone_at = {};  // set if the last receipt said that the member is gone
  };
  using StreamKey = std::pair<std::uint64_t, PeerRef>;  // member and publisher

  Room room_of(std::uint64_t id) const;
  void answer(const StreamKey& key, Stream& stream, const Room& room);

  const Host& host_;
  const SendFrame send_;
  std::map<std::uint64_t, Member*> members_;
  std::map<StreamKey, Stream> streams_;  // they outlive their member, to say how far it got
  MonoTime sweep_at_ = never;
};

}  // namespace canopy::pattern
