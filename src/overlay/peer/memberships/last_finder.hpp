// Finds a name's last message: at its routes, in its tree, at patterns, among the stored catalogs,
// or in a log that has the name as a subject. For such a subject the log decides, because the
// others also keep repeats and purged messages.
//
// A search's state travels in its callbacks. On the overlay's thread.
#pragma once

#include <functional>
#include <memory>
#include <optional>

#include "overlay/delivery/parts.hpp"
#include "overlay/peer/common/host.hpp"
#include "overlay/peer/memberships/joined_groups.hpp"
#include "overlay/peer/memberships/message_decoder.hpp"
#include "overlay/peer/subscriptions/stored_last.hpp"

namespace canopy::peer {
class CatalogReplicas;
}

namespace canopy::node {

class LastFinder {
 public:
  LastFinder(JoinedGroups& groups, scribe::Scribe& scribe, delivery::Parts& interest,
             durable::Client& logs, peer::CatalogReplicas& catalogs, peer::Host& host,
             MessageDecoder& decoder)
      : groups_(groups),
        scribe_(scribe),
        interest_(interest),
        logs_(logs),
        catalogs_(catalogs),
        host_(host),
        decoder_(decoder) {}

  // The subscription's messages wait until the search has ended.
  void begin(const Id& id, Follower& follower);
  void renew(const Id& id, Follower& follower);

 private:
  using State = Follower::State;
  struct CatalogSearch;

  void ask_tree_for_last(const Id& id, const std::weak_ptr<State>& subscription,
                         const std::optional<wire::Multicast>& routed);
  void check_last(const Id& id, const std::weak_ptr<State>& subscription,
                  const wire::Multicast& live);
  void take_stored_last(const Id& id, const std::weak_ptr<State>& subscription,
                        const std::function<void()>& otherwise);
  void ask_log_for_last(const Id& id, const std::weak_ptr<State>& subscription, Duration time_max,
                        const OnStoredLast& done);
  void last(const Id& id, const std::shared_ptr<State>& subscription,
            boost::system::error_code error, const std::optional<wire::Multicast>& found);
  void find_catalog(CatalogSearch search);
  void give_last(const Id& id, JoinedGroup& group, Follower& follower,
                 const std::optional<wire::Multicast>& found);

  JoinedGroups& groups_;
  scribe::Scribe& scribe_;
  delivery::Parts& interest_;
  durable::Client& logs_;
  peer::CatalogReplicas& catalogs_;
  peer::Host& host_;
  MessageDecoder& decoder_;
};

}  // namespace canopy::node
