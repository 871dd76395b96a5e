// Passes fetches up a tree and on to the publisher, and pages back down the edges that asked.
//
// Equal questions merge and pages are cached, so the publisher answers once for any number of
// members. All of this is soft state: a node may drop any question, because the member repeats its
// fetch until it gets a page or gives up. Not thread-safe.
#pragma once

#include <list>

#include "overlay/scribe/recovery/receiver.hpp"

namespace canopy::scribe::recovery {

class Fetches {
 public:
  Fetches(const Context& context, Receiver& receiver) : context_(context), receiver_(receiver) {}

  // Takes a fetch from a child, from this node's member, or from `resumers`.
  void on_fetch(Group& group, PeerRef from, const Fetch& fetch);
  // Takes a page from the parent, or at the root one that has been checked. `data` has it encoded.
  void on_page(Group& group, const wire::RecoveryData& data, const Page& page);
  // Takes a page from its publisher, at the root.
  void on_publisher_page(Group& group, const wire::RecoveryData& data, Page page);

  void tick();
  MonoTime next_deadline() const { return sweep_at_; }

 private:
  struct Question {
    Fetch fetch;
    MonoTime asked_at;                     // When the asker last sent it.
    MonoTime passed_at = MonoTime::min();  // When this node last passed it on.
  };
  struct Cached {
    Page page;
    Buffer encoded;
    MonoTime made_at;  // The page's ages count from this time.
  };
  // What this node keeps for one stream of one group.
  struct Entry {
    std::map<PeerRef, Question> questions;  // Each asker has only its latest question here.
    std::list<Cached> pages;                // The first to arrive comes first.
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
