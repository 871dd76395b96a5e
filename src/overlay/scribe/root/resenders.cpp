#include "overlay/scribe/root/resenders.hpp"

namespace canopy::scribe {

void Resenders::watch(PeerRef peer, const Id& group, MonoTime now) {
  Watched& watched = watched_[peer];
  watched.heard_at = now;
  watched.groups.push_back(group);
}

void Resenders::on_reply(PeerRef peer, bool is_resending, MonoTime now) {
  const auto found = watched_.find(peer);
  if (found == watched_.end()) return;
  if (is_resending) {
    found->second.heard_at = now;
  } else {
    watched_.erase(found);
  }
}

void Resenders::review(MonoTime now, Duration outage_max, const std::function<void(PeerRef)>& probe,
                       const std::function<void(const std::vector<Id>&)>& report) {
  std::erase_if(watched_, [&](const auto& entry) {
    const auto& [peer, watched] = entry;
    if (now < watched.heard_at + outage_max) {
      probe(peer);
      return false;
    }
    report(watched.groups);
    return true;
  });
}

}  // namespace canopy::scribe
