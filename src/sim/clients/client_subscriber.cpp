#include "sim/clients/client_subscriber.hpp"

#include "node/client/client.hpp"
#include "sim/clients/virtual_client.hpp"
#include "sim/clients/virtual_loop.hpp"
#include "sim/cluster/peer_process.hpp"

namespace canopy::sim {

using boost::system::error_code;

ClientSubscriber::ClientSubscriber(VirtualClient& client, const std::string& name,
                                   SubscriberSetup setup)
    : RecordedSubscriber(client.cluster_, client.daemon(), name, std::move(setup)),
      client_(client) {
  record_.is_client = true;
  record_.is_remote = !client.setup_.servers.empty();
  client::SubscriberTerms terms;
  terms.retrying = [this](error_code) { note_absence(); };
  terms.rejoined = [this](GroupMode mode) {
    if (state_ != State::reading) return;
    note_return(client_.daemon());
    note_joined(mode);
  };
  client.library().join_with(
      {name, {}}, join_options(), std::move(terms),
      promise_to<Subscription>(std::bind_front(&ClientSubscriber::on_joined, this)));
}

void ClientSubscriber::on_joined(error_code error, Subscription subscription) {
  if (error) {
    state_ = State::ended;
    return note_end(error);
  }
  record_.node = client_.daemon();
  note_joined(subscription.mode());
  subscription_ = std::move(subscription);
  if (state_ == State::joining) state_ = State::reading;
  receive_after({});
}

void ClientSubscriber::note_absence() {
  if (state_ == State::reading) note_end();
}

void ClientSubscriber::note_stop() {
  note_end();
  state_ = std::max(state_, State::ending);
}

void ClientSubscriber::note_crash() {
  note_end();
  state_ = State::ended;
}

void ClientSubscriber::leave() {
  note_end();
  note_unread_losses(subscription_);
  state_ = State::ended;
  subscription_ = {};
  events_.clear();
}

void ClientSubscriber::drain() {
  note_stop();
  subscription_.drain();
}

void ClientSubscriber::receive_after(Duration delay) {
  client_.loop_->after(delay, [this] {
    if (state_ != State::ended) receive();
  });
}

void ClientSubscriber::receive() {
  if (cluster_.now() < stalled_until_) return receive_after(stalled_until_ - cluster_.now());
  for (const canopy::Event& event : std::exchange(events_, {})) {
    if (std::holds_alternative<Detached>(event)) return leave();
    // The reply repeats the request.
    if (const auto* message = std::get_if<Message>(&event); message && message->request)
      client_.library().reply(message->request->handle, message->payload, {},
                              promise_to<>([](error_code) {}));
  }
  subscription_.async_receive(setup_.batch,
                              [this](error_code error, std::vector<canopy::Event> events) {
                                if (error) return;  // it has left
                                for (const canopy::Event& event : events) note(event);
                                events_ = std::move(events);
                                receive_after(setup_.pause);
                              });
}

}  // namespace canopy::sim
