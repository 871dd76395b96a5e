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
  // Those that have waited longest for a turn come first, because groups share links.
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
  // Everything that one publisher has waiting.
  std::vector<wire::Publish> take_all(const Id& group, PeerRef publisher, MonoTime now);

  // Publishes held since `held_by` whose publishers, of an earlier version, would time out.
  std::vector<wire::Publish> take_impatient(MonoTime held_by, MonoTime now);
  // One for each waiting publisher. A notice restarts the publisher's timeouts.
  std::vector<Notice> notices(MonoTime now);

  void clear();

 private:
  struct Held {
    wire::Publish publish;
    MonoTime since{};
  };

  struct Source {
    std::map<std::uint64_t, Held> held;  // by sequence number; never empty
    std::uint64_t served = 0;  // the value of Turns::clock at which its next publish is due
    MonoTime notified{};
    bool overflow = false;
  };

  struct Turns {
    std::map<PeerRef, Source> sources;  // never empty
    std::uint64_t clock = 0;
    std::list<Id>::iterator place;  // in waiting_
  };

  bool would_overtake(const wire::Publish& publish) const;
  const Source* find(const Id& group, PeerRef publisher) const;
  wire::Publish take(const Id& group, PeerRef publisher, MonoTime now);

  const Config& config_;
  std::map<Id, Turns> groups_;
  std::list<Id> waiting_;
  std::unique_ptr<std::set<wire::MessageId>> refused_;  // and not yet sent again
  MonoTime refused_at_{};
  std::size_t sources_ = 0;
  std::size_t bytes_ = 0;
};

}  // namespace canopy::scribe
