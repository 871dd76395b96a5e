#include "overlay/durable/client.hpp"

#include "base/boot_mark.hpp"
#include "overlay/durable/call_rights.hpp"

namespace canopy::durable {

using boost::system::error_code;

namespace {
constexpr Duration call_time_max = std::chrono::seconds(20);
// An append outlasts an outage of 20 s and the recovery, but not a command's default timeout.
constexpr Duration append_time_max = std::chrono::seconds(25);
constexpr Duration attempt_timeout = std::chrono::seconds(2);  // Each timeout adds this much again.
constexpr Duration retry_pause = std::chrono::milliseconds(200);
// A gateway that has just started needs a moment to become known.
constexpr Duration gateway_grace = std::chrono::seconds(2);
// A creation defines the group before it makes the log.
constexpr Duration creation_grace = std::chrono::seconds(5);
constexpr Duration lost_store_grace = std::chrono::seconds(1);
constexpr Duration definition_time_max = std::chrono::seconds(5);
constexpr std::size_t homes_max = 100'000;

// Explains why the search has found no home for a group that the root knows as durable.
Answer absence_of(const wire::GroupState& group, const Location& location) {
  const auto store = location.stores.find(group.first_store);
  const bool has_store = store != location.stores.end();
  if (location.uncertain || !(has_store || location.lacking.contains(group.first_gateway)))
    return failure(errc::no_storage, ErrorCause::gateway_away, group.first_gateway);
  return failure(errc::no_storage, ErrorCause::log_missing,
                 has_store ? store->second.name : group.first_gateway);
}

// These causes follow from the error and the call, so gateways do not send them.
Answer with_cause(Answer answer, const Call& call) {
  if (error_of(answer) == errc::limit && !call.consumer().empty())
    return failure(errc::limit, ErrorCause::too_many_consumers);
  if (error_of(answer) == errc::version) return failure(errc::version, ErrorCause::old_gateway);
  return answer;
}

// A gateway stores the current definition before it answers a probe, unless it is slow or its
// partition is changing owners. Peers without data directories would then hold the only copies.
void probe_until_stored(Host& host, Finder& finder, const wire::GroupName& group, MonoTime deadline,
                        const Host::Task& done) {
  if (host.is_stopping() || host.env.now() >= deadline) return done();
  finder.find(group, [&host, &finder, group, deadline, done](const Location& location) {
    if (location.home || !location.uncertain) return done();
    host.env.after(retry_pause, [&host, &finder, group, deadline, done] {
      probe_until_stored(host, finder, group, deadline, done);
    });
  });
}
}  // namespace

void Client::call(Call call, OnAnswer done) {
  if (call.kind() == Call::COMMIT) {
    const auto reader = readers.find({group_of(call), call.consumer()});
    if (reader != readers.end()) call.set_reader(reader->second);
  }
  attempt(std::make_shared<Exchange>(Exchange{std::move(call), std::move(done), host_.env.now()}));
}

void Client::call_once(Call call, OnAnswer done) {
  const auto home = homes_.find(group_of(call));
  if (home == homes_.end()) {
    after({}, [done = std::move(done)] { done(failure(errc::no_storage)); });
    return;
  }
  add_known_list(call);
  transport_.call(home->second, std::move(call), attempt_timeout, std::move(done));
}

// Tells the gateway which access list this peer knows, so that it can notice if it has missed a
// change (is_behind_caller()).
void Client::add_known_list(Call& call) const {
  const scribe::NameHistory record = host_.scribe.history_of(name_of(call));
  const bool is_restricted = record.exists() && record.restricted;
  call.set_generation(is_restricted ? record.generation : 0);
  call.set_list_mark(is_restricted ? record.list_mark : 0);
}

PeerRef Client::gateway_of(const Id& group) const {
  const auto home = homes_.find(group);
  return home == homes_.end() ? PeerRef{} : host_.env.peers().intern(home->second);
}

Duration Client::round_trip(const Id& group) {
  const PeerRef gateway = gateway_of(group);
  return gateway ? host_.env.link_status(gateway).round_trip : Duration::zero();
}

Call::Keep Client::keep_for(const Id& group) {
  const auto place = host_.scribe.view(group);
  return place && place->root ? Call::IF_IN_TREE : Call::YES;
}

void Client::attempt(const ExchangePtr& exchange) {
  if (exchange->gateway) return send(exchange, *exchange->gateway);
  const Id group = group_of(exchange->call);
  if (const auto home = homes_.find(group); home != homes_.end())
    return send(exchange, home->second);
  finder_.find(name_of(exchange->call), [this, exchange, group](const Location& location) {
    if (!location.home) return explain_absence(exchange, location);
    if (homes_.size() >= homes_max) homes_.erase(homes_.begin());
    homes_[group] = *location.home;
    gateways_used_.insert(location.home->id);
    send(exchange, *location.home);
  });
}

void Client::send(const ExchangePtr& exchange, const PeerDescriptor& gateway) {
  const Duration timeout = attempt_timeout * (exchange->timeouts + 1);
  add_known_list(exchange->call);
  transport_.call(gateway, exchange->call, timeout, [this, exchange, gateway](Answer&& answer) {
    // A restarted gateway answers in place of its former process, which holds no bodies.
    if (answer.holder() != 0 && answer.holder() != boot_mark(gateway.id, gateway.incarnation)) {
      homes_.erase(group_of(exchange->call));
      finder_.forget(gateway);
    }
    exchange->obstacle.Clear();
    exchange->missing_since = never;
    if (cause_of(answer) == ErrorCause::disk_full) {
      exchange->obstacle = std::move(answer);
      return give_up(*exchange);
    }
    const errc error = error_of(answer);
    const bool is_in_doubt = error == errc::timed_out || error == errc::unavailable;
    const bool is_not_home = error == errc::no_storage || error == errc::no_such_group;
    if (error == errc::timed_out) ++exchange->timeouts;
    if (is_in_doubt) exchange->in_doubt = true;
    if (is_in_doubt || is_not_home) {
      homes_.erase(group_of(exchange->call));
      retry(exchange);
    } else {
      exchange->done(with_cause(std::move(answer), exchange->call));
    }
  });
}

// No gateway has confirmed the log, so the group's root is asked whether there should be one.
// Unless the root knows who created the group, a gateway that is away may still have it.
void Client::explain_absence(const ExchangePtr& exchange, const Location& location) {
  host_.scribe.look(name_of(exchange->call), [=, this](error_code error,
                                                       const wire::GroupState& state) {
    if (state.mode == wire::GroupMode::durable) return await_log(exchange, state, location);
    const bool deleted = error_cause(error) == ErrorCause::deleted;
    const bool settled = state.created || (deleted && !exchange->in_doubt) ||
                         !(location.uncertain || exchange->in_doubt);
    if (!settled) return retry(exchange);
    if (error && error != errc::no_such_group) return retry(exchange);
    // Callers who know the group as durable wait for its definition to be restored.
    const bool was_durable = is_append(exchange->call) || exchange->call.epoch() != 0;
    // An append also waits if the root has never heard of the group: this peer may be cut off.
    const bool awaits_definition =
        error ? !deleted && is_append(exchange->call) : !state.created && was_durable;
    if (awaits_definition) {
      exchange->obstacle = failure(errc::no_storage, ErrorCause::gateway_away);
      return retry(exchange);
    }
    if (error) {
      exchange->done(
          failure(errc::no_such_group, deleted ? ErrorCause::deleted : ErrorCause::none));
    } else {
      exchange->done(failure(errc::unsupported, ErrorCause::not_durable,
                             state.mode == wire::GroupMode::ordered ? "ordered" : "best-effort"));
    }
  });
}

// A gateway that is away may come back. Waiting for one that lacks the log is of no use.
void Client::await_log(const ExchangePtr& exchange, const wire::GroupState& group,
                       const Location& location) {
  const MonoTime now = host_.env.now();
  exchange->obstacle = absence_of(group, location);
  const Call::Kind kind = exchange->call.kind();
  const bool needs_right = kind != Call::PROBE && kind != Call::CREATE;
  if (needs_right &&
      !allows_call(host_.scribe.access_control(), group, exchange->call, host_.self)) {
    // `denied` would claim that no earlier attempt has had an effect.
    if (exchange->in_doubt) {
      give_up(*exchange);
    } else {
      exchange->done(failure(errc::denied));
    }
    return;
  }
  const bool missing = cause_of(exchange->obstacle) == ErrorCause::log_missing;
  exchange->missing_since = missing ? std::min(exchange->missing_since, now) : never;
  const Duration grace =
      location.stores.contains(group.first_store) ? creation_grace : lost_store_grace;
  if (missing && now - exchange->missing_since >= grace) return give_up(*exchange);
  retry(exchange);
}

void Client::give_up(Exchange& exchange) {
  exchange.done(failure(exchange.in_doubt ? errc::timed_out : errc::no_storage,
                        cause_of(exchange.obstacle), exchange.obstacle.detail()));
}

void Client::retry(const ExchangePtr& exchange) {
  if (host_.is_stopping()) return exchange->done(failure(errc::shutting_down));
  const Duration time_max = is_append(exchange->call) ? append_time_max : call_time_max;
  if (host_.env.now() - exchange->started >= time_max) return give_up(*exchange);
  host_.env.after(retry_pause, [this, exchange] { attempt(exchange); });
}

void Client::create(Call call, Define define, scribe::CreateCompletion done) {
  place({std::move(call), std::move(define), std::move(done), host_.env.now()});
}

// Looks for the log, or else for a store that can create it, until one appears or the time is up.
void Client::place(const Creation& creation) {
  finder_.find(name_of(creation.call), [this, creation](const Location& location) {
    if (location.home) return define(creation, location);
    // Another application's store is not used while a gateway that may be a daemon's is silent.
    const bool may_find_better = location.is_last_resort && location.uncertain;
    if (!location.stores.empty() && !may_find_better) return define(creation, location);
    if (host_.is_stopping()) return creation.done(errc::shutting_down, {});
    const Duration time_max = location.uncertain ? call_time_max : gateway_grace;
    if (host_.env.now() - creation.started >= time_max) return refuse(creation, location);
    host_.env.after(retry_pause, [this, creation] { place(creation); });
  });
}

// No gateway has storage. If the group exists, its definition says which one is missing.
void Client::refuse(const Creation& creation, const Location& location) {
  host_.scribe.look(name_of(creation.call), [=](error_code, const wire::GroupState& state) {
    const bool exists = state.mode == wire::GroupMode::durable;
    creation.done(exists ? error_code_of(absence_of(state, location)) : errc::no_storage, {});
  });
}

void Client::define(const Creation& creation, const Location& location) {
  const auto defined = [=, this](error_code error, const scribe::CreateOutcome& outcome) {
    // If the group is new, the home's log is that of a deleted one, which the gateway has missed.
    const bool has_log = location.home && outcome.existed;
    if (has_log || (error && error != errc::unconfirmed)) return creation.done(error, outcome);
    create_log(creation.call, location, [done = creation.done, outcome](Answer&& answer) {
      done(error_code_of(answer), outcome);
    });
  };
  creation.define({location.preferred_store, location.stores.at(location.preferred_store).name},
                  defined);
}

// Only the store that the definition names may create the log. If that store is away, it may have
// the log already, and a second one would split the history.
void Client::create_log(const Call& request, const Location& location, const OnAnswer& done) {
  host_.scribe.look(name_of(request), [=, this](error_code error, const wire::GroupState& state) {
    if (error) return done(failure(static_cast<errc>(error.value())));
    const auto store = location.stores.find(state.first_store);
    if (store == location.stores.end()) return call(make_call(Call::PROBE, name_of(request)), done);
    attempt(std::make_shared<Exchange>(Exchange{request, done, host_.env.now(), store->second}));
  });
}

void Client::definition_changed(const wire::GroupName& group, Host::Task done) {
  const MonoTime deadline = host_.env.now() + definition_time_max;
  // The first search may be one that began before the change.
  finder_.find(group, [this, group, deadline, done = std::move(done)](const Location&) {
    probe_until_stored(host_, finder_, group, deadline, done);
  });
}

void Client::check(const wire::GroupState& group, const std::function<void(error_code)>& done) {
  finder_.find(group.name, [this, name = group.name, done](const Location& location) {
    if (location.home) return done({});
    // This peer's copy of the definition may be out of date.
    host_.scribe.look(name, [location, done](error_code, const wire::GroupState& state) {
      const bool exists = state.mode == wire::GroupMode::durable;
      done(exists ? error_code_of(absence_of(state, location)) : error_code());
    });
  });
}

void Client::on_unreachable(const PeerDescriptor& peer) {
  transport_.give_up(peer);
  finder_.forget(peer);
  const bool was_used = gateways_used_.erase(peer.id) != 0;
  if (!was_used) return;
  std::erase_if(homes_, [&](const auto& home) { return home.second.id == peer.id; });
}

}  // namespace canopy::durable
