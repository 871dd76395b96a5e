// Implementation of the async_ functions: erases the completion handler's type,
// so that their bodies are compiled once, in the library. Not for users.
#pragma once

// Its diagnostic must come before the errors that another Boost causes.
// clang-format off
#include <canopy/detail/boost_check.hpp>
// clang-format on

#include <functional>
#include <type_traits>
#include <utility>

#include <boost/asio/any_completion_handler.hpp>
#include <boost/asio/async_result.hpp>
#include <boost/system/error_code.hpp>

namespace canopy::detail {

template <class... Results>
using Completion = boost::asio::any_completion_handler<void(boost::system::error_code, Results...)>;

// Passes an rvalue on, and copies an lvalue.
template <class T>
using Passed = std::conditional_t<std::is_lvalue_reference_v<T>, std::decay_t<T>, T&&>;

// Calls start(object, arguments..., completion) when the token wants the
// operation to start: at once, or later (boost::asio::deferred), when whatever
// `object` refers to may be gone.
template <class... Results, class Token, class Start, class Object, class... Arguments>
auto initiate(Token&& token, Start start, Object object, Arguments&&... arguments) {
  return boost::asio::async_initiate<Token, void(boost::system::error_code, Results...)>(
      [start, object = std::move(object)](auto handler, auto&&... values) {
        std::invoke(start, object, static_cast<Passed<decltype(values)>>(values)...,
                    Completion<Results...>(std::move(handler)));
      },
      token, static_cast<Passed<Arguments>>(arguments)...);
}

}  // namespace canopy::detail
