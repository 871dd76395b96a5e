// Carries an operation of the public API to the overlay's thread. Any thread.
#pragma once

#include <canopy/node.hpp>

#include "node/client/queries.hpp"
#include "node/node_core.hpp"

namespace canopy::detail {

// Calls `call` with the node's client or peer. Some calls take only an overlay.
void run_on(NodeCore& core, const auto& call, const auto& operation) {
  if (core.is_client()) {
    if constexpr (requires { call(core.client(), operation); })
      return call(core.client(), operation);
  } else if constexpr (requires { call(core.peer(), operation); }) {
    return core.peer().at_one_time([&] { call(core.peer(), operation); });
  } else if (core.has_overlay()) {
    return call(core.overlay(), operation);
  }
  operation->fail(errc::unsupported);
}

// Starts an operation: `call` runs on the overlay's thread, unless the node is
// gone or its mailbox has no room for `bytes` more.
template <class... Results, class Call>
node::Mailbox::Posted start_on(const std::weak_ptr<NodeCore>& node,
                               const boost::asio::any_io_executor& executor,
                               Completion<Results...> done, std::size_t bytes, Call call,
                               std::function<void()> cancelled = nullptr) {
  boost::system::error_code unusable;
  const std::shared_ptr<NodeCore> core = usable(node, unusable);
  if (!core) {
    node::refuse(executor, std::move(done), unusable);
    return node::Mailbox::Posted::closed;
  }
  auto operation =
      node::Operation<Results...>::start(executor, std::move(done), std::move(cancelled));
  operation->explain_with(core->intake().dialability);
  core->intake().seal();
  // The mailbox is closed before the core goes.
  const auto posted = core->mailbox().post(
      [raw = core.get(), operation, call = std::move(call)] { run_on(*raw, call, operation); },
      bytes);
  if (posted == node::Mailbox::Posted::full) operation->fail(errc::queue_full);
  if (posted == node::Mailbox::Posted::closed) operation->fail(errc::shutting_down);
  return posted;
}

// Calls perform(host, query, operation) of the namespace canopy::node or canopy::client.
template <class Query, class... Results>
void NodeRef::run(Query query, Completion<Results...> done) const {
  start_on(core_, executor_, std::move(done), 0,
           [query = std::move(query)](auto& host, const auto& operation)
               -> decltype(perform(host, std::declval<const Query&>(), operation)) {
             perform(host, query, operation);
           });
}

}  // namespace canopy::detail
