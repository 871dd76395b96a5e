// A publisher's side of recovery. It keeps the node's batches, answers fetches, and tells a new
// root how far its streams had got under one that failed.
//
// A page never contains a publish that has failed or may still be refused. Not thread-safe.
#pragma once

#include <map>

#include <boost/container/flat_map.hpp>

#include "overlay/scribe/recovery/context.hpp"
#include "overlay/scribe/recovery/send_history.hpp"

namespace canopy::scribe::recovery {

class Source {
 public:
  explicit Source(const Context& context) : context_(context), history_(context.core.config) {}

  // Keeps a publish that is about to be sent for the first time, and sets its chain. The chain
  // stays empty if the publish is not kept.
  void keep(wire::Publish& publish);
  wire::Chain keep(const Id& group, std::uint64_t last_id, std::uint32_t count, std::uint16_t flags,
                   const Buffer& body);
  // Notes that `root` has the group's latest batch, and may not have passed it on yet. That root is
  // watched until it has answered a ping.
  void sent_through(const Id& group, PeerRef root);
  SendHistory& history() noexcept { return history_; }
  // Returns how far this node's stream has got, without failed publishes at its end.
  std::optional<Mark> mark_of(const Id& group);
  // The same for a witness's answer. Unanswered publishes will reach the root by themselves, and
  // may yet be refused or ordered.
  std::optional<Mark> answered_mark_of(const Id& group);
  // Whether members are fetching messages, or are about to.
  bool is_needed() const { return context_.now() < needed_until_; }
  // Whether a member has lately asked for a page, and is expected to ask again.
  bool is_fetch_unfinished() const;
  // Whether one of the last seconds' messages is still on its way back to this node's member.
  bool is_awaited_by_member();
  bool is_awaited_by_member(const Id& id);

  // `from` is empty if the fetch was routed.
  void on_fetch(PeerRef from, const Fetch& fetch);
  void on_reminded(PeerRef root, const Id& group);
  void on_pong(PeerRef root);
  void unreachable(PeerRef peer);
  void peer_failed(PeerRef peer);

  void tick();
  MonoTime next_deadline() const { return std::min(review_at_, reminders_.next()); }

 private:
  std::uint64_t settled_index(const Id& group, const SendHistory::Stream& stream) const;
  bool may_have_served(PeerRef peer, const Id& group, const SendHistory::Stream& stream) const;
  void review_roots();
  void remind(const Id& group);

  const Context& context_;
  SendHistory history_;
  // The roots that are not known to have outlived their latest batch. Each has the number of
  // reviews since that batch.
  boost::container::flat_map<PeerRef, unsigned> watched_;
  DeadlineSet<Id> reminders_;  // It has the groups whose reminder no root has answered yet.
  // The groups that are being fetched, each with the time by which its next fetch must come.
  std::map<Id, MonoTime> next_fetch_by_;
  MonoTime review_at_ = never;
  MonoTime fetched_at_ = MonoTime::min();  // When a page with batches was last sent.
  MonoTime expired_at_ = {};               // When old batches were last dropped.
  MonoTime needed_until_ = MonoTime::min();
};

}  // namespace canopy::scribe::recovery
