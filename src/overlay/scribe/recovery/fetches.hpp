// Passes fetches up a tree and on to the publisher, and pages back down the edges that asked. Equal
// questions merge and pages are cached, so the publisher answers once for any number of members.
// Not thread-safe.
#pragma once

#include <list>

#include "overlay/scribe/recovery/receiver.hpp"

namespace canopy::scribe::recovery {

class Fetches {
 public:
  Fetches(const Context& context, Receiver& receiver) : context_(context), receiver_(receiver) {}

  // From a child, this node's member, or `resumers`.
  void on_fetch(Group& group, PeerRef from, const Fetch& fetch);
  // From the parent.
  void on_page(Group& group, const wire::RecoveryData& data, const Page& page);
  // At the root.
  void on_publisher_page(Group& group, const wire::RecoveryData& data, Page page);

  void tick();
  MonoTime next_deadline() const { return sweep_at_; }

 private:
  struct Question {
    Fetch fetch;
    MonoTime asked_at;
    MonoTime passed_at = MonoTime::min();
  };
  struct Cached {
    Page page;
    Buffer encoded;
    MonoTime made_at;
  };
  struct Entry {
    std::map<PeerRef, Question> questions;
    std::list<Cached> pages;
  };

  void pass_on(Group& group, Entry& entry, PeerRef asker);
  bool ask_publisher(Fetch fetch);
  void answer(Group& group, const Id& id, PeerRef asker, const Cached& cached);
  void drop_oldest(Entry& entry);

  const Context& context_;
  Receiver& receiver_;
  std::map<std::pair<Id, StreamId>, Entry> entries_;
  std::size_t cached_bytes_ = 0;
  MonoTime sweep_at_ = never;
};

}  // namespace canopy::scribe::recovery
