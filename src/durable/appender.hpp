// Appends this node's publishes to their logs, in order.
//
// One call per group is in flight, and carries everything that was waiting. The log therefore only
// has to remember a publisher's latest call to recognise a retry. Scribe bounds what waits here.
#pragma once

#include <deque>

#include "durable/client.hpp"

namespace canopy::durable {

class Appender {
 public:
  explicit Appender(Client& client) : client_(client) {}

  // Whether the group has been appended to recently.
  bool knows(const Id& group) const { return lanes_.contains(group); }
  // If a publish fails, so do all that wait behind it. Does not call Scribe.
  void append(const wire::Publish& publish, scribe::Events::Stored done);

 private:
  struct Waiting {
    wire::Publish publish;
    scribe::Events::Stored done;
  };
  struct Lane {
    std::deque<Waiting> waiting;
    MonoTime used;
  };

  void send(const Id& group);
  void answered(const Id& group, int sent, const Answer& answer);
  void expire_later();

  Client& client_;
  std::map<Id, Lane> lanes_;
  bool expiring_ = false;
};

}  // namespace canopy::durable
