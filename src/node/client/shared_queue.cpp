#include "node/client/shared_queue.hpp"

#include <boost/asio/system_executor.hpp>

#include "base/error_cause.hpp"

namespace canopy {

void Subscription::start_receive(const std::shared_ptr<detail::SubscriptionState>& state,
                                 std::size_t max_events,
                                 detail::Completion<std::vector<Event>> done) {
  using Receive = node::SharedQueue::AsyncReceive;
  if (state) {
    auto& queue = static_cast<node::SharedQueue&>(*state);
    if (state->home.is_parent())
      return node::refuse(queue.executor(), std::move(done), forked_error());
    queue.receive(max_events, Receive::start(queue.executor(), std::move(done)));
  } else {
    Receive::start(boost::asio::system_executor(), std::move(done))->fail(errc::not_joined);
  }
}

}  // namespace canopy
