// Connects the protocol of durable groups to the overlay and to the public interface.
#include "durable/calls.hpp"
#include "durable/peer.hpp"
#include "node/convert/access_text.hpp"
#include "node/overlay.hpp"
#include "node/overlay_refusal.hpp"

namespace canopy::node {

std::shared_ptr<durable::Peer> Overlay::make_durable_peer() {
  const auto after = [this](Duration delay, durable::Host::Task task) {
    auto run = [this, task = std::move(task)] {
      task();
      after_input();
    };
    if (delay == Duration::zero()) return mailbox_->post_always(std::move(run));
    timers_.after(delay, std::move(run));
  };
  return std::make_shared<durable::Peer>(durable::Host{peer_.scribe(), *this, self_, after, [this] {
                                                         return refusal(nullptr) ==
                                                                errc::shutting_down;
                                                       }});
}

bool Overlay::stores(const Id& group) { return durable_->appender.knows(group); }

bool Overlay::store(const wire::Publish& publish, const Stored& done) {
  durable_->appender.append(publish, done);
  return true;
}

void Overlay::create_group(const wire::GroupName& name, const CreateOptions& options,
                           const wire::AccessRef& access, const scribe::CreateCompletion& done) {
  const auto define = [=, this](const scribe::CreateCompletion& defined) {
    peer_.scribe().create(name, static_cast<wire::GroupMode>(options.mode), access,
                          token_key(options.token), after_rematching(name, defined),
                          options.flow == FlowPolicy::drop);
  };
  if (options.mode != GroupMode::durable) return define(done);
  if (options.retention.age.count() < 0) return done(errc::limit, {});
  durable::Call call = durable::make_call(durable::Call::CREATE, name);
  call.set_age_ms_max(static_cast<std::uint64_t>(options.retention.age.count()));
  call.set_bytes_max(options.retention.bytes);
  durable_->client.create(std::move(call), define, done);
}

scribe::StateCompletion Overlay::after_storing(const scribe::StateCompletion& done) {
  return [this, done](boost::system::error_code error, const wire::GroupState& state) {
    if (error || state.mode != wire::GroupMode::durable) return done(error, state);
    durable_->client.definition_changed(state.name, [=] { done(error, state); });
  };
}

void Overlay::commit(const GroupName& group, const std::string& consumer,
                     const std::optional<StreamPosition>& position, const std::string& secret,
                     const std::shared_ptr<Operation<>>& done) {
  const wire::GroupName name = full_name(group);
  if (refuse(done, &name) || !done->commit()) return;
  if (!is_valid_name(consumer)) return done->fail(errc::bad_name);
  durable::Call call = durable::make_call(position ? durable::Call::COMMIT : durable::Call::FORGET,
                                          name, proof_to_join(name, secret));
  call.set_consumer(consumer);
  if (position) {
    call.set_epoch(position->epoch);
    call.set_position(position->sequence);
  }
  durable_->client.call(std::move(call), [done](durable::Answer&& answer) {
    if (answer.error() != 0) return done->fail(error_of(answer));
    done->complete({});
  });
  after_input();
}

void Overlay::history(const GroupName& group, const std::string& secret,
                      const std::shared_ptr<Operation<GroupHistory>>& done) {
  const wire::GroupName name = full_name(group);
  if (refuse(done, &name)) return;
  const auto described = [done](durable::Answer&& answer) {
    if (answer.error() != 0) return done->fail(error_of(answer));
    const durable::Head& head = answer.head();
    const Retention retention{std::chrono::milliseconds(head.age_ms_max()), head.bytes_max()};
    GroupHistory found{head.epoch(), head.first(), head.last(), head.bytes(), retention, {}};
    for (const auto& consumer : answer.consumers())
      found.consumers[consumer.name()] = consumer.position();
    done->complete({}, std::move(found));
  };
  durable_->client.call(
      durable::make_call(durable::Call::DESCRIBE, name, proof_to_join(name, secret)), described);
  after_input();
}

wire::ProofRef Overlay::proof_to_join(const wire::GroupName& name, const std::string& secret) {
  return peer_.scribe().access_control().prove(scribe::group_id(name, Id::bits), wire::Right::join,
                                               token_key(secret));
}

}  // namespace canopy::node
