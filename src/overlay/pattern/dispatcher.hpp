// The publisher's side of queue groups and direct subscriptions. It picks a member for each
// message, and sends each member its share in batches.
//
// A message stays here until the member's peer has confirmed it. That peer refuses what the member
// has no room for, and everything after a lost batch. Refused messages are assigned again, so none
// is delivered twice unless a peer stops answering.
#pragma once

#include <deque>

#include "base/transfer_window.hpp"
#include "overlay/pattern/host.hpp"
#include "overlay/pattern/job.hpp"
#include "overlay/pattern/table.hpp"

namespace canopy::pattern {

class Dispatcher {
 public:
  // Jobs with newly completed items are added to `touched`. `send` must not call back.
  Dispatcher(const Host& host, const Table& table, const Index& index, std::vector<Job*>& touched,
             SendFrame send)
      : host_(host), table_(table), index_(index), touched_(touched), send_(std::move(send)) {}

  // Adds a copy of the item for each queue and direct filter among the matches, as far as the
  // access list lets its members join.
  void dispatch(Job& job, std::uint32_t item, const Matches& matches,
                const wire::AccessRef& access);
  // Sends what has been assigned.
  void flush();

  // Notes JoinOptions::origin for a member of this peer. 0 removes it.
  void set_origin(std::uint64_t member, std::uint64_t origin);

  void on_receipt(PeerRef from, const interest::Receipt& receipt);
  void unreachable(PeerRef peer);
  void shut_down();
  void tick();
  void collect_peers(std::vector<PeerRef>& in_use) const;

  std::uint64_t reassigned() const noexcept { return reassigned_; }

 private:
  static constexpr std::size_t lane_bytes_min = std::size_t{1} << 20;
  static constexpr std::size_t lane_bytes_max = std::size_t{16} << 20;

  struct Parcel {
    Job* job = nullptr;
    std::uint32_t item = 0;
    bool in_doubt = false;  // it was sent to a peer that has stopped answering
    bool owed = false;      // the queue group had a member for it
    wire::AccessRef access;
    TransferWindow::Mark mark = {};  // of the batch that it ends

    const wire::NamedEntry& entry() const { return job->items[item].entry; }
  };

  struct Queue {
    std::deque<Parcel> waiting;  // for any member that has room
    std::size_t turn = 0;
  };

  // The messages for one member.
  struct MemberLane {
    PeerRef peer;
    std::uint64_t member = 0;
    std::string queue;
    std::uint64_t attempt = 0;
    std::uint64_t oldest = 0;    // the number of parcels.front()
    std::deque<Parcel> parcels;  // the first `sent` of them are in flight
    std::size_t sent = 0;
    std::size_t bytes = 0;
    std::size_t sent_bytes = 0;
    TransferWindow window{lane_bytes_min, lane_bytes_max};
    std::size_t room = wire::batch_count_max;
    unsigned silent_ticks = 0;
    unsigned idle_ticks = 0;
    bool due = false;  // it is in due_
    bool lagging = false;
    bool suspected = false;
    bool down = false;    // its peer does not answer
    bool gone = false;    // the member has left
    bool missed = false;  // a message found no member while it was down
  };
  using LaneKey = std::pair<std::uint32_t, std::uint64_t>;

  MemberLane& lane_of(const Filter& member);
  bool admits(const Job& job, const wire::AccessRef& access, const Filter& member) const;
  const Filters& members_of(const Matches& matches, const std::string& queue);
  // Return false if the parcel has to wait.
  bool assign(Parcel& parcel, Queue& queue, const Filters& members);
  bool assign_again(Parcel& parcel, const std::string& name, Queue& queue);
  void add(MemberLane& lane, Parcel parcel);
  std::size_t window_of(const MemberLane& lane) const;
  void schedule(MemberLane& lane);
  void finish(const Parcel& parcel, errc error);
  void take_back(MemberLane& lane);
  void send(MemberLane& lane);
  interest::Frame frame_of(const MemberLane& lane, std::uint32_t count) const;
  bool review(MemberLane& lane);

  const Host& host_;
  const Table& table_;
  const Index& index_;
  std::vector<Job*>& touched_;
  const SendFrame send_;

  std::map<LaneKey, MemberLane> lanes_;
  std::map<std::string, Queue, std::less<>> queues_;
  std::map<std::uint64_t, std::uint64_t> origins_;
  std::vector<MemberLane*> due_;
  std::size_t sent_bytes_ = 0;  // of all lanes
  bool room_changed_ = false;
  std::uint64_t last_attempt_ = 0;
  std::uint64_t reassigned_ = 0;
  MonoTime tick_at_ = never;
  Matches matches_;
  Filters merged_;
};

}  // namespace canopy::pattern
