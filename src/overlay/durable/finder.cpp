#include "overlay/durable/finder.hpp"

#include "overlay/durable/calls.hpp"

namespace canopy::durable {

namespace {
constexpr Duration listing_timeout = std::chrono::seconds(1);
constexpr Duration probe_timeout = std::chrono::seconds(2);

void set_home(Location& location, const PeerDescriptor& gateway, std::uint64_t store) {
  location.home = gateway;
  location.preferred_store = store;
  location.stores.insert_or_assign(store, gateway);
}
}  // namespace

void Finder::find(const wire::GroupName& group, Found found) {
  find(make_call(Call::PROBE, group), std::move(found));
}

void Finder::find(const Call& probe, Found found) {
  SearchPtr& search = searches_[group_of(probe)];
  if (!search) {
    search = std::make_shared<Search>();
    search->probe = probe;
    ask(search, host_.env.peers()[host_.self]);
    for (const PeerDescriptor& gateway : gateways_) ask(search, gateway);
    list_gateways(search);
  }
  search->waiting.push_back(std::move(found));
}

void Finder::forget(const PeerDescriptor& gateway) {
  std::erase_if(gateways_, std::bind_front(calls::is_same_process, gateway));
}

void Finder::list_gateways(const SearchPtr& search) {
  ++search->unanswered;
  awaiting_list_.push_back(search);
  if (awaiting_list_.size() > 1) return;
  const auto listed = [this](const scribe::RequestOutcome& outcome) {
    if (!outcome.replies.empty()) gateways_.clear();
    for (const auto& reply : outcome.replies) gateways_.push_back(host_.env.peers()[reply.from]);
    for (const SearchPtr& waiting : std::exchange(awaiting_list_, {})) {
      if (outcome.error == errc::timed_out) waiting->location.uncertain = true;
      for (const PeerDescriptor& gateway : gateways_) ask(waiting, gateway);
      answered(*waiting);
    }
  };
  host_.scribe.request(gateways_group(), {},
                       {.to_all = true, .within = listing_timeout, .reachable_only = true}, listed);
}

void Finder::ask(const SearchPtr& search, const PeerDescriptor& gateway) {
  if (search->location.home) return;
  const bool is_new = search->asked.emplace(gateway.id, gateway.incarnation).second;
  if (!is_new) return;
  ++search->unanswered;
  transport_.call(gateway, search->probe, probe_timeout, [this, search, gateway](Answer&& answer) {
    Location& location = search->location;
    const errc error = error_of(answer);
    if (error == errc{} && !answer.detail().empty()) {
      if (!search->forwarder) search->forwarder.emplace(gateway, answer.store());
    } else if (error == errc{}) {
      set_home(location, gateway, answer.store());
    } else if (error != errc::no_such_group) {
      if (error != errc::no_storage) location.uncertain = true;
    } else {
      const bool is_own = gateway.id == host_.env.peers().id(host_.self);
      if (location.stores.empty() || is_own ||
          (location.is_last_resort && !answer.in_application())) {
        location.preferred_store = answer.store();
        location.is_last_resort = answer.in_application() && !is_own;
      }
      location.stores.try_emplace(answer.store(), gateway);
      location.lacking.insert(gateway.name);
    }
    answered(*search);
  });
}

void Finder::answered(Search& search) {
  --search.unanswered;
  if (search.waiting.empty() || (search.unanswered != 0 && !search.location.home)) return;
  if (!search.location.home && search.forwarder)
    set_home(search.location, search.forwarder->first, search.forwarder->second);
  searches_.erase(group_of(search.probe));
  for (const Found& found : std::exchange(search.waiting, {})) found(search.location);
}

}  // namespace canopy::durable
