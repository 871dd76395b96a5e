// Publishes that wait at a root for credit, or for a handover to finish.
//
// Each publisher's messages leave in order. Publishers share a group by bytes (self-clocked fair
// queueing). Holds at most Config::held_bytes_max. No I/O. Not thread-safe.
#pragma once

#include <list>
#include <map>
#include <memory>
#include <set>
#include <vector>

#include "overlay/scribe/common/config.hpp"
#include "overlay/wire/scribe_messages.hpp"

namespace canopy::scribe {

class Admission {
 public:
  struct Notice {
    PeerRef publisher;
    wire::PublishHeld message;
  };

  explicit Admission(const Config& config) : config_(config) {}

  bool empty() const noexcept { return groups_.empty(); }
  bool holds(const Id& group) const { return groups_.contains(group); }
  // The groups that have waited longest for a turn come first, because groups share links.
  std::vector<Id> groups() const;

  // The unacknowledged bytes that each publisher may have, so that all of them fit.
  std::uint32_t publisher_window() const noexcept;

  // Returns false if there is no room, or if it would overtake a publish for which there was none.
  // A retry of a held publish is not held twice.
  bool hold(const wire::Publish& publish, MonoTime now);

  // Whether the publish, or the one before it, has been refused. It must then pass through hold().
  bool follows_refusal(const wire::Publish& publish) const;

  // The publish whose turn it is. The group must hold one.
  const wire::Publish& peek(const Id& group) const;
  wire::Publish take(const Id& group, MonoTime now);
  // Takes everything that one publisher has waiting, in its order.
  std::vector<wire::Publish> take_all(const Id& group, PeerRef publisher, MonoTime now);

  // Returns a notice for each publisher that waits in a group. It restarts the publisher's
  // timeouts.
  std::vector<Notice> notices(MonoTime now);

  void clear();

 private:
  struct Held {
    wire::Publish publish;
    MonoTime since{};
  };

  // The publishes of one publisher to one group.
  struct Source {
    std::map<std::uint64_t, Held> held;  // The key is the sequence number. It is never empty.
    std::uint64_t due = 0;               // Its next publish is due at this value of Turns::clock.
    MonoTime notified{};
    bool overflow = false;  // One of its publishes has been refused.
  };

  // The publishers of one group. The one with the smallest `due` has the next turn.
  struct Turns {
    std::map<PeerRef, Source> sources;  // It is never empty.
    std::uint64_t clock = 0;            // This virtual time counts bytes.
    std::list<Id>::iterator place;      // The group's entry in `waiting_`.
  };

  bool would_overtake(const wire::Publish& publish) const;
  const Source* find(const Id& group, PeerRef publisher) const;
  wire::Publish take(const Id& group, PeerRef publisher, MonoTime now);

  const Config& config_;
  std::map<Id, Turns> groups_;
  std::list<Id> waiting_;
  // The publishes that hold() has refused, and that have not been held since. They are forgotten
  // one request timeout after `refused_at_`, the latest time at which room was lacking.
  std::unique_ptr<std::set<wire::MessageId>> refused_;
  MonoTime refused_at_{};
  std::size_t sources_ = 0;
  std::size_t bytes_ = 0;
};

}  // namespace canopy::scribe
