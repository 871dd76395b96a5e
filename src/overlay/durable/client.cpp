#include "overlay/durable/client.hpp"

#include "overlay/durable/calls.hpp"
#include "overlay/durable/epochs.hpp"

namespace canopy::durable {

using boost::system::error_code;

namespace {
constexpr Duration call_time_max = std::chrono::seconds(20);
constexpr Duration attempt_timeout = std::chrono::seconds(2);  // grows with each timeout
constexpr Duration retry_pause = std::chrono::milliseconds(200);
// A gateway that has just started needs a moment to become known.
constexpr Duration gateway_grace = std::chrono::seconds(2);
constexpr std::size_t homes_max = 100'000;
}  // namespace

void Client::call(Call call, OnAnswer done) {
  attempt(std::make_shared<Exchange>(Exchange{std::move(call), std::move(done), host_.env.now()}));
}

void Client::call_once(Call call, OnAnswer done) {
  const auto home = homes_.find(group_of(call));
  if (home == homes_.end())
    return after({}, [done = std::move(done)] { done(failure(errc::no_storage)); });
  transport_.call(home->second, std::move(call), attempt_timeout, std::move(done));
}

void Client::commit(const Call& request, OnAnswer done) {
  call(request, [this, request, done = std::move(done)](Answer&& refusal) {
    if (error_of(refusal) != errc::bad_position) return done(std::move(refusal));
    const Call describe = make_call(Call::DESCRIBE, name_of(request), proof_of(request));
    call(describe, [this, again = request, done](Answer&& answer) mutable {
      if (answer.error() != 0) return done(std::move(answer));
      if (!contains(answer.head(), {again.epoch(), again.position()}))
        return done(failure(errc::bad_position));
      again.set_epoch(answer.head().epoch());
      call(std::move(again), done);
    });
  });
}

void Client::attempt(const ExchangePtr& exchange) {
  if (exchange->gateway) return send(exchange, *exchange->gateway);
  const Id group = group_of(exchange->call);
  if (const auto home = homes_.find(group); home != homes_.end())
    return send(exchange, home->second);
  finder_.find(name_of(exchange->call), [this, exchange, group](const Location& location) {
    if (!location.home) return explain_absence(exchange, location.uncertain);
    if (homes_.size() >= homes_max) homes_.erase(homes_.begin());
    homes_[group] = *location.home;
    send(exchange, *location.home);
  });
}

void Client::send(const ExchangePtr& exchange, const PeerDescriptor& gateway) {
  const Duration timeout = attempt_timeout * (exchange->timeouts + 1);
  transport_.call(gateway, exchange->call, timeout, [this, exchange](Answer&& answer) {
    switch (error_of(answer)) {
      case errc::timed_out: ++exchange->timeouts; [[fallthrough]];
      case errc::unavailable: exchange->in_doubt = true; [[fallthrough]];
      case errc::no_storage:
      case errc::no_such_group: homes_.erase(group_of(exchange->call)); return retry(exchange);
      default: return exchange->done(std::move(answer));
    }
  });
}

// Unless the root knows who created the group, a gateway that is away may still have it.
void Client::explain_absence(const ExchangePtr& exchange, bool uncertain) {
  host_.scribe.look(name_of(exchange->call), [=, this](error_code error,
                                                       const wire::GroupState& state) {
    const bool settled = state.created || !(uncertain || exchange->in_doubt);
    if (!settled || state.mode == wire::GroupMode::durable) return retry(exchange);
    if (error && error != errc::no_such_group) return retry(exchange);
    // Callers who know the group as durable wait for its definition to be restored.
    const bool was_durable = exchange->call.kind() == Call::APPEND || exchange->call.epoch() != 0;
    if (!error && !state.created && was_durable) return retry(exchange);
    exchange->done(failure(error ? errc::no_such_group : errc::unsupported));
  });
}

void Client::retry(const ExchangePtr& exchange) {
  if (host_.is_stopping()) return exchange->done(failure(errc::shutting_down));
  if (host_.env.now() - exchange->started >= call_time_max)
    return exchange->done(failure(exchange->in_doubt ? errc::timed_out : errc::no_storage));
  host_.after(retry_pause, [this, exchange] { attempt(exchange); });
}

void Client::create(Call call, Define define, scribe::CreateCompletion done) {
  place({std::move(call), std::move(define), std::move(done), host_.env.now()});
}

void Client::place(const Creation& creation) {
  finder_.find(name_of(creation.call), [this, creation](const Location& location) {
    if (location.home) return creation.define(0, creation.done);
    if (!location.stores.empty()) return define(creation, location);
    if (host_.is_stopping()) return creation.done(errc::shutting_down, {});
    if (host_.env.now() - creation.started >= (location.uncertain ? call_time_max : gateway_grace))
      return creation.done(errc::no_storage, {});
    host_.after(retry_pause, [this, creation] { place(creation); });
  });
}

void Client::define(const Creation& creation, const Location& location) {
  const auto defined = [=, this](error_code error, const scribe::CreateOutcome& outcome) {
    if (error && error != errc::unconfirmed) return creation.done(error, outcome);
    create_log(creation.call, location, [done = creation.done, outcome](Answer&& answer) {
      done(answer.error() == 0 ? error_code() : error_code(error_of(answer)), outcome);
    });
  };
  creation.define(location.preferred_store, defined);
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
  finder_.find(group, [done = std::move(done)](const Location&) { done(); });
}

}  // namespace canopy::durable
