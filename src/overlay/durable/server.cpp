#include "overlay/durable/server.hpp"

#include <algorithm>

#include <canopy/pattern.hpp>

#include "base/boot_mark.hpp"
#include "base/text.hpp"
#include "overlay/durable/call_rights.hpp"
#include "overlay/wire/state_codec.hpp"

namespace canopy::durable {

using boost::system::error_code;

namespace {

constexpr std::size_t request_bytes_max = std::size_t{128} << 20;
constexpr std::size_t request_overhead_bytes = std::size_t{32} << 10;
constexpr std::size_t concurrent_maintenance_max = 32;
constexpr Duration background_retry_pause = std::chrono::milliseconds(250);
constexpr Duration ids_warning_pause = std::chrono::minutes(1);

errc check_call(const Call& call) {
  const bool is_offered =
      (call.kind() >= Call::PROBE && call.kind() <= Call::DESCRIBE) ||
      (call.kind() >= Call::GET_RETENTION && call.kind() <= Call::RELEASE_LEASE) ||
      is_management(call) || is_append(call) || is_read(call);
  if (!is_offered) return errc::version;
  const bool has_consumer =
      call.kind() == Call::COMMIT || call.kind() == Call::FORGET || !call.consumer().empty();
  if (!scribe::valid_name(name_of(call)) || (has_consumer && !is_valid_name(call.consumer())))
    return errc::bad_name;
  if (!call.filter().empty() && !is_valid_name(call.filter())) return errc::bad_name;
  if (call.kind() == Call::READ_VALUES && !call.filter().empty() &&
      !pattern_error(call.filter()).empty())
    return errc::bad_name;
  if (call.chunks().empty() == is_append(call)) return errc::protocol;
  if (call.kind() == Call::APPEND_IF && (call.chunks_size() != 1 || call.chunks(0).count() != 1))
    return errc::protocol;
  for (const Chunk& chunk : call.chunks())
    if (!is_valid(chunk)) return errc::protocol;
  return {};
}

}  // namespace

Server::Server(Host& host, FindLog find)
    : host_(host),
      definitions_(host, std::bind_front(&Server::store, this), std::move(find), store_) {}

void Server::set_storage(Storage storage, std::uint64_t store, bool in_application) {
  in_application_ = in_application;
  store_ = store;
  storage_ = std::move(storage);
  if (storage_) {
    join();
  } else if (!host_.is_stopping()) {
    host_.scribe.leave(gateways_);
  }
}

void Server::announce_bridge() {
  if (storage_ || has_bridged_) return;
  has_bridged_ = true;
  join();
}

void Server::join() {
  if ((!storage_ && !has_bridged_) || host_.is_stopping()) return;
  host_.scribe.join(gateways_group(), [this](error_code error) {
    if (error) on_detached(gateways_);
  });
  maintain_next();
}

void Server::on_detached(const Id& group) {
  if (group == gateways_) host_.env.after(background_retry_pause, [this] { join(); });
}

bool Server::on_multicast(const wire::Multicast& message, const FindBridgeProgress& bridges) {
  if (message.group != gateways_) return false;
  if (message.asking.asker) {
    host_.scribe.expect_replies(message, 1);
    host_.scribe.reply(message.id, 0, answer_bridge_question(message.body, bridges),
                       [](error_code) {});
  }
  return true;
}

void Server::store(const Id& group, const Call& call, const OnAnswer& done) {
  if (storage_) return storage_(group, call, done);
  host_.env.after({}, [done] { done(failure(errc::unavailable)); });
}

void Server::serve(const PeerDescriptor& from, Call&& call, const OnAnswer& done) {
  if (!storage_) return done(failure(errc::no_storage));
  if (const errc error = check_call(call); error != errc{}) return done(failure(error));
  const std::size_t bytes = call.ByteSizeLong() + request_overhead_bytes;
  if (request_bytes_ + bytes > request_bytes_max) return done(failure(errc::unavailable));
  request_bytes_ += bytes;
  const OnAnswer release = [this, bytes, done, name = call.name(),
                            conditional = call.has_condition()](Answer&& answer) {
    if (conditional && error_of(answer) == errc::limit) ++host_.incidents.conditions_over_limit;
    note_forgotten_ids(name, answer);
    request_bytes_ -= bytes;
    // A gateway that still waits for its database can neither rule a log out nor create one.
    if (store_ == 0 && error_of(answer) == errc::no_such_group) answer = failure(errc::unavailable);
    answer.set_store(store_);
    answer.set_in_application(in_application_);
    done(std::move(answer));
  };
  const auto request = std::make_shared<Request>(Request{from, std::move(call), release});
  const Call::Kind kind = request->call.kind();
  if (kind == Call::CREATE) return create(request);
  if (kind == Call::PROBE && request->call.first_store() != 0) return answer_rival(*request);

  // Only the frequent calls rely on the cache, and none is refused because of it.
  const Id group = group_of(request->call);
  const bool frequent = is_append(request->call) || is_read(request->call) ||
                        kind == Call::COMMIT || kind == Call::RENEW_LEASE ||
                        kind == Call::RELEASE_LEASE;
  const wire::GroupState* cached = frequent ? definitions_.recent(group) : nullptr;
  if (cached && is_allowed(*request, *cached)) return execute(*request, *cached);
  const bool is_overlapped_append = kind == Call::APPEND && request->call.after() != 0;
  if (cached || !is_overlapped_append) return check_afresh(request);
  // If this append waited for a further fetch, later ones would find the cache and overtake it.
  definitions_.await(group, [this, request](errc error, const wire::GroupState& state) {
    if (error != errc{} || !is_allowed(*request, state)) return check_afresh(request);
    execute(*request, state);
  });
}

// This bypasses the definitions, because this gateway's own refresh may be waiting for the answer.
void Server::answer_rival(const Request& request) {
  Call call = request.call;
  call.set_kind(Call::GET_DEFINITION);
  store(group_of(call), call,
        [done = request.done](Answer&& answer) { done(failure(error_of(answer))); });
}

void Server::note_forgotten_ids(const std::string& group, const Answer& answer) {
  host_.incidents.ids_forgotten_early += answer.ids_forgotten();
  if (answer.ids_forgotten() == 0 || host_.env.now() < next_ids_warning_) return;
  next_ids_warning_ = host_.env.now() + ids_warning_pause;
  host_.env.warn(
      "the durable group '" + group +
      "' gets more publish ids than it can remember for 10 minutes, so a late repeat may be "
      "stored again");
}

void Server::check_afresh(const std::shared_ptr<Request>& request) {
  const Id group = group_of(request->call);
  const Call::Kind kind = request->call.kind();
  definitions_.refresh(group, [=, this](errc error, const wire::GroupState& state) {
    if (error != errc{}) return request->done(failure(error));
    if (kind == Call::PROBE) {
      Answer confirmation;
      confirmation.set_detail(definitions_.other_owner(group));
      return request->done(std::move(confirmation));
    }
    if (is_behind_caller(state, request->call)) return request->done(failure(errc::no_storage));
    if (!is_allowed(*request, state)) return request->done(failure(errc::denied));
    execute(*request, state);
  });
}

// The root has already checked the right to create the group.
void Server::create(const std::shared_ptr<Request>& request) {
  host_.scribe.look(name_of(request->call),
                    [this, request](error_code error, const wire::GroupState& state) {
                      if (error) return request->done(failure(errc::unavailable));
                      if (state.mode != wire::GroupMode::durable)
                        return request->done(failure(errc::mode_conflict));
                      if (state.first_store != store_)
                        return request->done(failure(errc::no_storage));
                      request->call.set_definition(wire::encode_state(state));
                      execute(*request, state);
                    });
}

bool Server::is_allowed(const Request& request, const wire::GroupState& state) {
  return !is_behind_caller(state, request.call) &&
         allows_call(host_.scribe.access_control(), state, request.call,
                     host_.env.peers().intern(request.from));
}

void Server::execute(Request& request, const wire::GroupState& state) {
  request.call.set_life(state.life);
  if (should_keep(request, state.group)) return append_and_keep(request, state.group);
  // The subjects are part of the definition, and are added to the answer here.
  const bool wants_subjects =
      request.call.kind() == Call::DESCRIBE || request.call.kind() == Call::OPEN;
  if (state.subjects.empty() || !wants_subjects)
    return store(state.group, request.call, request.done);
  store(state.group, request.call,
        [done = request.done, subjects = state.subjects](Answer&& answer) {
          if (answer.error() == 0) parse(subjects.view(), *answer.mutable_subjects());
          if (answer.subjects().patterns().empty() && !answer.subjects().had_patterns())
            answer.clear_subjects();
          done(std::move(answer));
        });
}

// Within one machine, a second copy from the publisher costs no more than one from here.
bool Server::should_keep(const Request& request, const Id& group) const {
  const Call& call = request.call;
  if (call.kind() != Call::APPEND || call.keep() == Call::NO) return false;
  const PeerRef publisher = host_.env.peers().intern(request.from);
  const bool remote =
      host_.scribe.config().relay == RelayPolicy::always || host_.env.link_status(publisher).remote;
  const auto is_own = [&](const Chunk& chunk) {
    return first_id(chunk).publisher == request.from.id;
  };
  return remote && publisher != host_.self && std::ranges::all_of(call.chunks(), is_own) &&
         (call.keep() == Call::YES || host_.scribe.view(group));
}

void Server::append_and_keep(Request& request, const Id& group) {
  const auto call = std::make_shared<const Call>(std::move(request.call));
  store(group, *call, [this, group, call, done = request.done](Answer&& answer) {
    // Repeated messages are not multicast, so nothing would release their bodies.
    if (answer.error() == 0 && answer.repeats().empty() && !host_.is_stopping())
      keep_bodies(group, *call, answer);
    done(std::move(answer));
  });
}

// The answer names this process as the holder only if there was room for all bodies.
void Server::keep_bodies(const Id& group, const Call& call, Answer& answer) {
  for (const Chunk& chunk : call.chunks()) {
    wire::MessageId last = first_id(chunk);
    last.sequence += chunk.count() - 1;
    const bool is_kept =
        host_.scribe.keep_body(group, last, Buffer::copy_of(chunk.batch()), chunk.count());
    if (!is_kept) return;
  }
  const PeerDescriptor& self = host_.env.peers()[host_.self];
  answer.set_holder(boot_mark(self.id, self.incarnation));
}

void Server::maintain(const Id& group) {
  if (!maintaining_.contains(group)) maintenance_due_.insert(group);
  maintain_next();
}

void Server::maintain_next() {
  if (!storage_ || host_.is_stopping()) return;
  while (!maintenance_due_.empty() && maintaining_.size() < concurrent_maintenance_max) {
    // The logs take turns, or those that keep failing would starve the ones with higher ids.
    auto next = maintenance_due_.upper_bound(last_maintained_);
    if (next == maintenance_due_.end()) next = maintenance_due_.begin();
    const Id group = *next;
    maintenance_due_.erase(next);
    last_maintained_ = group;
    maintaining_.insert(group);
    definitions_.refresh(group, [this, group](errc error, const wire::GroupState&) {
      const bool again = error == errc::unavailable;
      host_.env.after(again ? background_retry_pause : Duration::zero(), [this, group, again] {
        maintaining_.erase(group);
        maintain_next();
        if (again) maintain(group);
      });
    });
  }
}

}  // namespace canopy::durable
