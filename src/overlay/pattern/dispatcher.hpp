// Decides which entries of the table get a message straight from this peer: every direct
// subscription and route, and one member of each queue group. Channels carry the copies. Work that
// they bring back is assigned again.
#pragma once

#include <span>

#include "overlay/pattern/channels.hpp"

namespace canopy::pattern {

class Dispatcher final : private Channels::Owner {
 public:
  using MatchSpan = std::span<const Targets* const>;

  // Jobs with newly completed items are added to `touched`. `send` must not call back.
  Dispatcher(const Host& host, const Table& table, const Index& index, std::vector<Job*>& touched,
             SendFrame send)
      : host_(host),
        index_(index),
        touched_(touched),
        channels_(host, table, *this, std::move(send)) {}

  // Adds a copy of the item for each queue and direct filter among the matches, as far as
  // Job::lists lets its members join.
  void dispatch(Job& job, std::uint32_t item, MatchSpan matches);
  // The routes of one text.
  struct Fan {
    std::span<Channels::Outlet* const> outlets;
    Carriers::Carrier* carrier = nullptr;
  };
  void fan_out(Job& job, std::uint32_t item, const Fan& fan);
  // Sends what has been assigned.
  void flush();

  // Notes JoinOptions::origin for a member of this peer. 0 removes it.
  void set_origin(std::uint64_t member, std::uint64_t origin);
  // The boot marks of the peers whose routes have missed messages since the last call.
  std::set<std::uint64_t> take_skipped() { return std::exchange(skipped_, {}); }

  void on_receipt(PeerRef from, const interest::Receipt& receipt);
  void shut_down();
  void tick();

  Channels& channels() noexcept { return channels_; }
  const Channels& channels() const noexcept { return channels_; }
  std::uint64_t reassigned() const noexcept { return reassigned_; }

 private:
  using Parcel = Channels::Parcel;
  using Outlet = Channels::Outlet;

  // The members of a queue group that match the same names.
  struct Team {
    std::string queue;
    std::deque<Parcel> waiting;  // for any member that has room
    std::size_t turn = 0;
  };

  void on_confirmed(const Parcel& parcel) override;
  void on_returned(std::vector<Parcel> parcels) override;

  bool admits(const Parcel& parcel, const Filter& member) const;
  // Both set `members_`.
  Team& team_of(MatchSpan matches, const std::string& queue);
  Team& team_again(Parcel& parcel, const std::string& queue);
  std::uint64_t turn_score(const Job& job, const Filter& member, const Outlet& outlet) const;
  // Returns false if the parcel has to wait.
  bool assign(Parcel& parcel, Team& team);
  void send_copy(Outlet& outlet, const Parcel& parcel);
  void skip(const Parcel& parcel, Outlet& outlet);
  void finish(const Parcel& parcel, errc error);

  const Host& host_;
  const Index& index_;
  std::vector<Job*>& touched_;
  Channels channels_;

  std::map<std::uint64_t, Team> teams_;  // by a hash of the queue's name and the filters' texts
  std::set<std::uint64_t> waiting_teams_;
  std::uint64_t team_key_ = 0;  // of the latest team_of()
  std::map<std::uint64_t, std::uint64_t> origins_;
  std::set<std::uint64_t> skipped_;
  bool room_changed_ = false;
  std::uint64_t reassigned_ = 0;
  Matches matches_;
  std::span<const Filter* const> members_;
  Filters merged_;
};

}  // namespace canopy::pattern
