// Finds out whether a subscription may start although a peer does not answer. No I/O.
//
// A publisher may send to a filter once the table has every created group that the filter matches,
// because those may have access lists. Several peers hold each definition, so in a small ring it
// is enough that all but one of them have none to announce.
#pragma once

#include "overlay/interest/changes.hpp"

namespace canopy::interest {

class EarlyStart {
 public:
  EarlyStart(const Host& host, const Index& index, const Changes& changes)
      : host_(host), index_(index), changes_(changes) {}

  // Calls `done`, possibly within this call, if it turns out that nobody has created the group.
  // Otherwise `done` is never called.
  void when_not_created(const wire::GroupName& name, Changes::Done done);
  // Calls `done` in the same way if no peer still has to announce a definition. Send the filter
  // directly to all peers first, so that they have looked for its matching groups.
  void when_defined(Changes::Done done) { ask({}, std::move(done)); }

  void on_question(PeerRef from, const pb::Question& question);
  void on_answer(PeerRef from, const pb::Answer& answer);

 private:
  struct Asked {
    std::set<Id> awaited;
    Changes::Done done;
  };

  void ask(const wire::GroupName& name, Changes::Done done);
  bool objects(const wire::GroupName& name) const;

  const Host& host_;
  const Index& index_;
  const Changes& changes_;
  std::map<std::uint64_t, Asked> asked_;
  std::uint64_t last_number_ = 0;
};

}  // namespace canopy::interest
