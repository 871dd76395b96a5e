// Accepts connections one after the other and hands each to a callback.
//
// A process out of descriptors or memory must not spin: after such an error the
// loop pauses. Stops when destroyed. One thread, the executor's.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <utility>

#include <boost/asio/error.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/system/error_code.hpp>

#include "io/descriptors.hpp"

namespace canopy::net {

template <class Protocol>
class AcceptLoop {
 public:
  using Acceptor = typename Protocol::acceptor;
  using Socket = typename Protocol::socket;
  using Accepted = std::function<void(Socket)>;

  using Failed = std::function<void(const boost::system::error_code&)>;

  // An acceptor that listens already. What the callbacks use must outlive the loop.
  AcceptLoop(Acceptor acceptor, Accepted accepted, Failed failed, unsigned accepts_per_turn = 1)
      : state_(
            std::make_shared<State>(std::move(acceptor), std::move(accepted), std::move(failed))) {
    state_->accepts_per_turn = accepts_per_turn;
    state_->acceptor.non_blocking(true);
    accept(state_);
  }
  AcceptLoop(AcceptLoop&&) noexcept = default;
  AcceptLoop& operator=(AcceptLoop&&) = delete;

  ~AcceptLoop() {
    if (!state_) return;
    boost::system::error_code ignored;
    state_->stopped = true;
    state_->acceptor.close(ignored);
    state_->pause.cancel();
  }

 private:
  static constexpr auto pause_after_error = std::chrono::milliseconds(100);

  struct State {
    State(Acceptor a, Accepted f, Failed e)
        : acceptor(std::move(a)),
          protocol(acceptor.local_endpoint().protocol()),
          pause(acceptor.get_executor()),
          accepted(std::move(f)),
          failed(std::move(e)) {}
    Acceptor acceptor;
    Protocol protocol;
    boost::asio::steady_timer pause;
    Accepted accepted;
    Failed failed;
    unsigned accepts_per_turn = 1;
    bool stopped = false;
  };

  static void accept(const std::shared_ptr<State>& state) {
    // Asio's own accept does not set close-on-exec.
    state->acceptor.async_wait(Acceptor::wait_read, [state](boost::system::error_code error) {
      if (state->stopped) return;
      for (unsigned left = state->accepts_per_turn; left > 0 && !error; --left) {
        Socket socket(state->acceptor.get_executor());
        adopt_socket(socket, state->protocol,
                     ::accept4(state->acceptor.native_handle(), nullptr, nullptr, SOCK_CLOEXEC),
                     error);
        if (!error) state->accepted(std::move(socket));
        if (state->stopped) return;
      }
      // These errors mean that nobody is waiting, or that the caller has given up.
      if (!error || error == boost::asio::error::connection_aborted ||
          error == boost::asio::error::would_block || error == boost::asio::error::interrupted ||
          error.value() == EPROTO) {
        accept(state);
      } else {
        state->failed(error);
        wait(state);
      }
    });
  }

  static void wait(const std::shared_ptr<State>& state) {
    state->pause.expires_after(pause_after_error);
    state->pause.async_wait([state](boost::system::error_code) {
      if (!state->stopped) accept(state);
    });
  }

  std::shared_ptr<State> state_;
};

}  // namespace canopy::net
