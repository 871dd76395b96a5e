// A promise for a caller on the client's own thread.
#pragma once

#include <functional>
#include <memory>

#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>

#include "base/promise.hpp"

namespace canopy::client {

template <class... Results>
class PostedPromise final : public Promise<Results...> {
 public:
  using Handler = std::function<void(boost::system::error_code, Results...)>;

  PostedPromise(boost::asio::io_context& io, Handler handler)
      : io_(io), handler_(std::move(handler)) {}

  void finish(boost::system::error_code error, Results... results) override {
    boost::asio::post(
        io_, [handler = std::move(handler_), error, ... values = std::move(results)]() mutable {
          handler(error, std::move(values)...);
        });
  }

 private:
  boost::asio::io_context& io_;
  Handler handler_;
};

// The event loop calls the handler with the result.
template <class... Results>
std::shared_ptr<Promise<Results...>> posted(boost::asio::io_context& io,
                                            typename PostedPromise<Results...>::Handler handler) {
  return std::make_shared<PostedPromise<Results...>>(io, std::move(handler));
}

}  // namespace canopy::client
