// Lets an anycast share the batches of PublishIntake. It is completed like a publish whose root is
// the member that took it. The caller's executor and cancellation slot stay in effect.
#pragma once

#include <utility>

#include <boost/asio/associator.hpp>

#include <canopy/detail/initiate.hpp>
#include <canopy/publish.hpp>
#include <canopy/request.hpp>

namespace canopy::node {

struct AnycastHandler {
  detail::Completion<AnycastResult> done;

  void operator()(boost::system::error_code error, PublishResult&& result) {
    done(error, AnycastResult{result.id, result.root ? std::move(*result.root) : PeerInfo{}});
  }
};

}  // namespace canopy::node

template <template <class, class> class Associator, class Default>
struct boost::asio::associator<Associator, canopy::node::AnycastHandler, Default>
    : Associator<canopy::detail::Completion<canopy::AnycastResult>, Default> {
  static auto get(const canopy::node::AnycastHandler& handler,
                  const Default& fallback = Default()) noexcept {
    return Associator<decltype(handler.done), Default>::get(handler.done, fallback);
  }
};
