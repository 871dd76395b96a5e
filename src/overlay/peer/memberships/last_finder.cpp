#include "overlay/peer/memberships/last_finder.hpp"

#include "overlay/peer/catalogs/catalog_replicas.hpp"

namespace canopy::node {
namespace {

constexpr Duration renewal_pause = std::chrono::milliseconds(250);
constexpr Duration catalog_pause_min = std::chrono::milliseconds(500);
constexpr Duration catalog_pause_max = std::chrono::seconds(30);

// The durable group whose log stores the messages of this name, if there is one.
std::optional<wire::GroupName> log_of_subject(const interest::Index& index,
                                              const wire::GroupName& name) {
  interest::Matches matches;
  index.match(name.creator, name.name, matches);
  for (const interest::Targets* targets : matches)
    if (!targets->logs().empty())
      return wire::GroupName{targets->logs().front()->log(), name.creator};
  return std::nullopt;
}

// A created group has a last message of its own, which its access list may hide from the log.
bool log_decides_last(const interest::Index& index, const wire::GroupName& name) {
  const interest::NameCounts* counts =
      index.find_name(interest::hash_name(name.creator, name.name));
  return (!counts || counts->created == 0) && log_of_subject(index, name);
}

// How long to wait for a message that was published just before the join to reach the log.
Duration storing_time(const scribe::Config& config) { return config.heartbeat_interval / 2; }

}  // namespace

struct LastFinder::CatalogSearch {
  Id group;
  std::weak_ptr<State> subscription;
  std::optional<wire::Multicast> live;  // the last message that the other sources have found
  bool has_tree_failed = false;         // The tree has answered with an error.
  Buffer given = {};                    // the catalog that the subscriber has got from this search
  Duration pause = catalog_pause_min;   // before the next attempt
};

// The routes are asked first, then the tree, the patterns and the log. Any answer may come after
// the subscription has ended, so each step looks it up again.
void LastFinder::begin(const Id& id, Follower& follower) {
  follower.await_last();
  const std::weak_ptr weak = follower.handle();
  // The log is also asked without waiting for the tree. After a failure, a root without a message
  // waits for seconds for one of its children to have it.
  if (log_decides_last(interest_.index(), groups_.at(id).name))
    host_.after(storing_time(scribe_.config()), [=, this] { take_stored_last(id, weak, [] {}); });
  const auto found = [this, id, weak](const auto& routed) {
    if (routed && !routed->may_be_late) return check_last(id, weak, routed->message);
    ask_tree_for_last(id, weak, routed ? std::optional(routed->message) : std::nullopt);
  };
  interest_.last(groups_.at(id).name, /*from_routes=*/true, found);
}

// Looks for the last message again if a loss may have included it. That waits while the subscriber
// may still get older messages, which must not follow the last one.
void LastFinder::renew(const Id& id, Follower& follower) {
  if (!follower.may_lack_last() || follower.renews_last) return;
  if (!follower.awaits_last() && !follower.is_catching_up() && !scribe_.has_unreported_loss(id))
    return begin(id, follower);
  follower.renews_last = true;
  host_.after(renewal_pause, [this, id, weak = std::weak_ptr(follower.handle())] {
    Follower* waiting = find_follower(groups_, id, weak.lock()).second;
    if (!waiting) return;
    waiting->renews_last = false;
    renew(id, *waiting);
  });
}

// `routed` is the answer of a route that may lack a later message.
void LastFinder::ask_tree_for_last(const Id& id, const std::weak_ptr<State>& subscription,
                                   const std::optional<wire::Multicast>& routed) {
  scribe_.last(id, [this, id, routed, weak = subscription](
                       boost::system::error_code error,
                       const std::optional<wire::Multicast>& found) {
    const auto group = groups_.find(id);
    if (group == groups_.end()) return;
    const bool is_tree_later =
        routed && found && interest_.is_tree_later(group->second.name, *found, *routed);
    if (routed && !is_tree_later) return check_last(id, weak, *routed);
    if (error) return last(id, weak.lock(), error, found);
    if (found) return check_last(id, weak, *found);
    interest_.last(
        group->second.name, /*from_routes=*/false, [this, id, weak](const auto& earlier) {
          if (earlier) return check_last(id, weak, earlier->message);
          take_stored_last(id, weak, [this, id, weak] { last(id, weak.lock(), {}, std::nullopt); });
        });
  });
}

// Compares a message that a route, the tree or a pattern has kept with the log, if that decides. If
// the log agrees, the live copy is used, because its id shows whether it arrives again.
void LastFinder::check_last(const Id& id, const std::weak_ptr<State>& subscription,
                            const wire::Multicast& live) {
  const auto take_live = [=, this] { last(id, subscription.lock(), {}, live); };
  const JoinedGroup* group = find_follower(groups_, id, subscription.lock()).first;
  if (!group || !log_decides_last(interest_.index(), group->name)) return take_live();
  const auto compare = [=, this](const StoredLast& stored) {
    if (!stored.is_known() || (stored.message && stored.message->body.view() == live.body.view()))
      return take_live();
    host_.after(storing_time(scribe_.config()),
                [=, this] { take_stored_last(id, subscription, take_live); });
  };
  ask_log_for_last(id, subscription, scribe_.config().heartbeat_interval, compare);
}

// Answers with the log's last message, or calls `otherwise` if the log cannot tell.
void LastFinder::take_stored_last(const Id& id, const std::weak_ptr<State>& subscription,
                                  const std::function<void()>& otherwise) {
  const auto take = [=, this](const StoredLast& stored) {
    if (!stored.is_known()) return otherwise();
    // The stored message is left out if live ones have come meanwhile. It may be one of them, and
    // would not be recognised, because the stored copy has another id.
    if (const Follower* waiting = find_follower(groups_, id, subscription.lock()).second)
      last(id, subscription.lock(), {}, waiting->holds_messages() ? std::nullopt : stored.message);
  };
  ask_log_for_last(id, subscription, scribe_.config().last_timeout, take);
}

// Does nothing if the subscription no longer waits.
void LastFinder::ask_log_for_last(const Id& id, const std::weak_ptr<State>& subscription,
                                  Duration time_max, const OnStoredLast& done) {
  const auto [group, follower] = find_follower(groups_, id, subscription.lock());
  if (!follower || !follower->awaits_last()) return;
  const auto log = log_of_subject(interest_.index(), group->name);
  if (!log) return done({});
  find_stored_last(logs_, *log, group->name.name, follower->subscription().options().token,
                   time_max, done);
}

// Ends the search with this result, unless a stored catalog may be better (catalogs/README.md).
void LastFinder::last(const Id& id, const std::shared_ptr<State>& subscription,
                      boost::system::error_code error,
                      const std::optional<wire::Multicast>& found) {
  const auto [group, follower] = find_follower(groups_, id, subscription);
  if (!follower) return;
  const bool wants_catalog = peer::is_file_subscriber(follower->subscription().name()) ||
                             (!found && catalogs_.store().find(id) != nullptr);
  if (wants_catalog && follower->awaits_last())
    return find_catalog({id, subscription, found, error.failed()});
  if (error) return follower->no_last_known(scribe_.history(id), decoder_.translation(group->name));
  give_last(id, *group, *follower, found);
}

// Repeats while peers that may have a newer catalog are missing, unless the tree has one.
void LastFinder::find_catalog(CatalogSearch search) {
  const auto [asking_group, asker] =
      find_follower(groups_, search.group, search.subscription.lock());
  if (asker == nullptr) return;
  const auto take = [this, search](const std::optional<wire::Multicast>& best,
                                   peer::Certainty certainty) mutable {
    const Id& id = search.group;
    const auto [group, follower] = find_follower(groups_, id, search.subscription.lock());
    if (follower == nullptr) return;
    if (certainty == peer::Certainty::doubtful) {
      if (follower->holds_messages()) give_last(id, *group, *follower, std::nullopt);
    } else if (!best && search.has_tree_failed) {
      follower->no_last_known(scribe_.history(id), decoder_.translation(group->name));
    } else if (follower->awaits_last()) {
      if (best) search.given = best->body;
      give_last(id, *group, *follower, best);
    } else if (best) {
      // The subscriber has had its answer, so a better catalog follows as an ordinary message.
      const bool is_new = search.given != best->body;
      search.given = best->body;
      if (is_new) {
        Message message;
        if (decoder_.to_message(group->name, *best, message))
          follower->subscription().push(std::move(message));
      }
    }
    if (certainty == peer::Certainty::complete) return;
    if (!follower->awaits_last()) {
      if (!peer::is_file_subscriber(follower->subscription().name())) return;
      search.pause = std::min(2 * search.pause, catalog_pause_max);
    }
    host_.after(search.pause, [this, search] { find_catalog(search); });
  };
  catalogs_.find(asking_group->name, asker->subscription().options().token, search.live,
                 asker->subscription().name() == peer::majority_subscriber, take);
}

void LastFinder::give_last(const Id& id, JoinedGroup& group, Follower& follower,
                           const std::optional<wire::Multicast>& found) {
  std::optional<Message> message;
  if (found) {
    message.emplace();
    message->last = true;
    const bool is_valid = decoder_.to_message(group.name, *found, *message);
    if (!is_valid) message.reset();
  }
  follower.last(message, scribe_.history(id), decoder_.translation(group.name));
}

}  // namespace canopy::node
