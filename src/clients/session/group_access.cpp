#include "clients/session/group_access.hpp"

#include <algorithm>
#include <utility>

#include "node/publish_intake.hpp"

namespace canopy::clients {
namespace {

constexpr auto access_list_lifetime = std::chrono::seconds(1);
// A list that is in use is fetched again this early, so that a busy publisher does not wait for it.
constexpr auto access_renewal_lead = std::chrono::milliseconds(350);
constexpr std::size_t access_lookups_max = 128;

}  // namespace

bool GroupAccess::lists_token(const Grant& grant, const std::string& token) {
  if (token.empty() || grant.tokens.empty()) return false;
  const auto [key, added] = keys_.try_emplace(token);
  if (added) key->second = token_id(token);
  return std::ranges::find(grant.tokens, key->second) != grant.tokens.end();
}

bool GroupAccess::is_operator(const Client& client, const std::string& token) {
  if (lists_token(operators_, token)) return true;
  return client.may(Rights::admin) &&
         (operators_.everybody || std::ranges::count(operators_.peers, node_.self().id) != 0);
}

bool GroupAccess::allows(const AccessList& list, GroupRight right, const std::string& token) {
  // Managing a group that hides nothing gives no access, so the daemon's own right may be used.
  if (right == GroupRight::manage)
    return list.manage.everybody || lists_token(list.manage, token) ||
           (list.publish.everybody && list.join.everybody);
  const Grant& grant = right == GroupRight::publish ? list.publish : list.join;
  return grant.everybody || lists_token(grant, token) ||
         (right == GroupRight::inspect &&
          (lists_token(list.publish, token) || lists_token(list.manage, token)));
}

bool GroupAccess::may_manage(const Client& client, const GroupDefinition& group,
                             const std::string& token) {
  return client.is_local || is_operator(client, token) || !group.access ||
         allows(*group.access, GroupRight::manage, token);
}

void GroupAccess::check(const GroupName& group, GroupRight right, const std::string& token,
                        Freshness freshness, Handler done) {
  // A check must not overtake earlier ones of the group.
  const auto known = entries_.find(group);
  if (right == GroupRight::publish && (known == entries_.end() || !known->second.fetching) &&
      node::PublishIntake::of(node_).classify(group, true) == node::NameClass::open)
    return done({});
  Entry& entry = known == entries_.end() ? entries_[group] : known->second;
  if (freshness == Freshness::recent && clock_.now() < entry.expires &&
      allows(entry.list, right, token)) {
    if (clock_.now() > entry.expires - access_renewal_lead) fetch(group, entry);
    return done({});
  }
  auto& checks =
      entry.fetching && freshness == Freshness::current ? entry.next_lookup : entry.this_lookup;
  checks.push_back({right, token, std::move(done)});
  fetch(group, entry);
}

void GroupAccess::fetch(const GroupName& group, Entry& entry) {
  if (std::exchange(entry.fetching, true)) return;
  queued_.push(group);
  start_lookups();
}

void GroupAccess::start_lookups() {
  for (; lookups_ < access_lookups_max && !queued_.empty(); ++lookups_) {
    const GroupName group = queued_.pop();
    node::PublishIntake::of(node_).restrictions(
        group, [this, group](boost::system::error_code error, const GroupDefinition& definition) {
          if (error == errc::no_such_group) error = {};
          fetched(group, error, definition.access.value_or(AccessList{}));
        });
  }
}

void GroupAccess::fetched(const GroupName& group, boost::system::error_code error,
                          AccessList list) {
  --lookups_;
  Entry& entry = entries_.at(group);
  entry.list = std::move(list);
  entry.expires = error ? MonoTime{} : clock_.now() + access_list_lifetime;
  const auto checks = std::exchange(entry.this_lookup, std::exchange(entry.next_lookup, {}));
  entry.fetching = !entry.this_lookup.empty();
  if (entry.fetching) queued_.push(group);
  start_lookups();
  for (const Check& waiting : checks)
    waiting.done(error || allows(entry.list, waiting.right, waiting.token) ? error : errc::denied);
}

void GroupAccess::expire(MonoTime now) {
  keys_.clear();
  std::erase_if(entries_, [now](const auto& item) {
    return !item.second.fetching && now >= item.second.expires;
  });
}

}  // namespace canopy::clients
