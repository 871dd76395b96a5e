// Decides which entries of the table get a message straight from this peer: every direct
// subscription and route, and one member of each queue group. Channels carry the copies, and work
// that they bring back is assigned again. A job waits here while no member can take it. No I/O. Not
// thread-safe.
#pragma once

#include <span>

#include "overlay/channel/sender.hpp"
#include "overlay/delivery/overdue_notices.hpp"

namespace canopy::delivery {

class Dispatcher final : private channel::Sender::Owner {
 public:
  using MatchSpan = std::span<const interest::Targets* const>;

  // Batches with newly completed items are added to `touched`. `send` must not call back.
  Dispatcher(const interest::Host& host, const interest::Table& table, const interest::Index& index,
             std::vector<channel::PendingBatch*>& touched, OverdueNotices& notices,
             interest::SendFrame send)
      : host_(host),
        index_(index),
        touched_(touched),
        notices_(notices),
        channels_(host, table, *this, std::move(send)) {}

  // Adds a copy of the item for each queue and direct filter among the matches, as far as
  // PendingBatch::list_of() lets its members join.
  void dispatch(channel::PendingBatch& pending, std::uint32_t item, MatchSpan matches);
  // Does the same for the items from `first` up to `end` that have ids. They must have one name,
  // and there must be a match.
  void dispatch(channel::PendingBatch& pending, std::uint32_t first, std::uint32_t end,
                MatchSpan matches);
  // Does the same for the queue groups of a log that has stored the item. It leaves out those that
  // get the item under its own name. `list` is null if anybody may join the log.
  void dispatch_stored(channel::PendingBatch& pending, std::uint32_t item,
                       const wire::GroupName& log, const wire::AccessRef& list);
  // Returns the entries of a log through which this queue group gets the name with these matches.
  // It returns null if there is none, or if the queue group has a live member for the name itself.
  const interest::Targets* log_with_queue(const std::string& creator, MatchSpan matches,
                                          const std::string& queue);
  // Whether the list, which may be null, admits the entry's subscriber.
  bool lets_join(const wire::AccessList* list, const interest::Entry& entry) const;
  // The routes of one text.
  struct Fan {
    std::span<channel::Sender::Destination* const> destinations;
    bool is_carried = false;
  };
  void fan_out(channel::PendingBatch& pending, std::uint32_t item, const Fan& fan);
  // Sends the items from `first` up to `end` as one run. They must have ids, and not be carried.
  void fan_out_run(channel::PendingBatch& pending, std::uint32_t first, std::uint32_t end,
                   std::span<const Fan> fans);
  // Sends what has been assigned.
  void flush();

  // Notes JoinOptions::origin for a member of this peer. 0 removes it.
  void set_origin(std::uint64_t member, std::uint64_t origin);
  // Whether copies for overdue peers may be kept. Otherwise publishes wait for them.
  void set_may_keep(bool may_keep) noexcept { may_keep_ = may_keep; }
  // This peer departs, and nobody will collect further waiting jobs. Their publishes must fail.
  void stop_keeping_jobs() noexcept { keeps_jobs_ = false; }

  void on_receipt(PeerRef from, const interest::pb::Receipt& receipt);
  // The jobs that wait for a member, and that their publishers will not send again. Those have been
  // acknowledged or are about to be, or they come from NATS clients, which cannot be told of a
  // failure.
  struct Jobs {
    wire::GroupName name;              // This is the name of the first job.
    std::vector<wire::Batch> batches;  // These are named batches.
  };
  using JobsByQueue = std::map<std::pair<std::string, std::string>, Jobs>;  // by queue and creator
  bool has_waiting_jobs() const;
  JobsByQueue waiting_jobs() const;
  void shut_down();
  void tick();

  channel::Sender& channels() noexcept { return channels_; }
  const channel::Sender& channels() const noexcept { return channels_; }
  std::uint64_t reassigned() const noexcept { return reassigned_; }

 private:
  using Copy = channel::Sender::Copy;
  using Destination = channel::Sender::Destination;

  // The members of a queue group that match the same names.
  struct QueueGroup {
    std::string queue;
    std::deque<Copy> waiting;       // These copies wait for a member that can take them.
    std::size_t turn = 0;           // The search for a member starts at this position.
    bool has_waiting_keys = false;  // Copies with a key wait behind the others while this is set.
    MonoTime vacant_until = never;  // The copies wait for a new member until then.
  };

  void on_confirmed(const Copy& copy) override;
  void on_returned(std::vector<Copy> copies) override;
  bool may_keep() const override { return may_keep_; }
  void on_kept(const Copy& copy) override;
  std::uint64_t on_settled(PeerRef peer, bool has_dropped) override {
    return notices_.settle(peer, has_dropped);
  }

  bool find_waiting_job(
      const std::function<bool(const Copy&, const std::string& queue)>& visit) const;
  bool admits(const Copy& copy, const interest::Entry& member) const;
  // Both select a queue group, by setting `members_` and `queue_group_key_`. The functions below
  // that take a Copy work on that selection.
  QueueGroup& queue_group_of(MatchSpan matches, const std::string& queue);
  QueueGroup& queue_group_again(Copy& copy, const std::string& queue);
  std::uint64_t turn_score(const channel::PendingBatch& pending, const interest::Entry& member,
                           const Destination& destination) const;
  void offer(Copy copy, QueueGroup& queue_group);
  // Returns false if the copy has to wait.
  bool assign(Copy& copy, QueueGroup& queue_group);
  void wait(const Copy& copy, QueueGroup& queue_group);
  void assign_waiting(QueueGroup& queue_group);
  bool is_absent(const interest::Entry& member);
  bool lacks_members(const Copy& copy);
  void keep_if_members_are_away(Copy& copy);
  bool awaits_new_member(const Copy& copy);
  void keep_for_absent_members(Copy& copy);
  void acknowledge_early(const Copy& copy);
  void note_loss_for_members(Copy& copy);
  void give_up(const Copy& copy);
  bool has_live_member(MatchSpan matches, const std::string& queue);
  Destination* silent_member(const Copy& copy);
  void keep_for_silent_members(Copy& copy);
  void send_copy(Destination& destination, const Copy& copy);
  void skip(const Copy& copy, Destination& destination);
  void note_loss(const Copy& copy, Destination& destination);
  void finish(const Copy& copy, errc error);

  const interest::Host& host_;
  const interest::Index& index_;
  std::vector<channel::PendingBatch*>& touched_;
  OverdueNotices& notices_;
  channel::Sender channels_;

  // The key is a hash of the queue's name and the filters' texts.
  std::map<std::uint64_t, QueueGroup> queue_groups_;
  std::set<std::uint64_t> waiting_queue_groups_;
  std::map<std::uint64_t, std::uint64_t> origins_;
  bool may_keep_ = false;
  bool keeps_jobs_ = true;     // Jobs may be kept for absent members.
  bool room_changed_ = false;  // flush() is to try the waiting copies again.
  MonoTime seeks_members_at_ = never;
  std::uint64_t reassigned_ = 0;
  interest::Matches matches_;

  // The selected queue group.
  std::uint64_t queue_group_key_ = 0;
  std::span<const interest::Entry* const> members_;
  std::vector<Destination*> destinations_;      // Each member's is null until assign() needs it.
  std::vector<const interest::Entry*> merged_;  // `members_` points here if several texts match.
};

}  // namespace canopy::delivery
