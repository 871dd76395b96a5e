#include "node/client/connection/connection.hpp"

#include <array>
#include <sys/socket.h>
#include <utility>

#include <boost/asio/error.hpp>
#include <boost/asio/post.hpp>
#include <fmt/format.h>

#include "io/descriptors.hpp"
#include "node/links/local_socket.hpp"

namespace canopy::client {
namespace {

std::string connect_problem(const std::string& path, const boost::system::error_code& error,
                            std::string_view text) {
  if (path.starts_with("http://") || path.starts_with("https://"))
    return "--control takes the path of a socket: give the URL of a remote daemon with --server";
  if (error == boost::system::errc::no_such_file_or_directory ||
      error == boost::asio::error::connection_refused) {
    return fmt::format(
        "no daemon answers at {}: start one with `canopyd`, or name its socket with --control or "
        "CANOPY_CONTROL",
        path);
  }
  return std::string(text);
}

// What a membership goes on after.
bool is_event(const control::AnswerEnvelope& answer) {
  return answer.header.has_joined() || answer.header.has_message() ||
         answer.header.has_message_batch() || answer.header.has_gap() || answer.header.has_lost() ||
         answer.header.has_presence() || answer.header.has_no_last() || answer.header.has_sync() ||
         answer.header.has_request_ended() ||
         answer.header.what_case() == control::Answer::WHAT_NOT_SET;
}

}  // namespace

Connection::Connection(boost::asio::io_context& io, node::TimerQueue& timers,
                       std::function<void()> observer)
    : io_(io), timers_(timers), observer_(std::move(observer)) {}

Connection::~Connection() {
  timers_.cancel(opening_timer_);
  if (channel_) channel_->close();
}

void Connection::disconnect() {
  if (channel_) channel_->close();
  opening_.reset();
  timers_.cancel(opening_timer_);
  tunnel_.reset();
  handlers_.clear();
  outbox_.clear();
  refusal_.reset();
  hung_up_ = true;
}

void Connection::open(Opened opened) {
  disconnect();
  opening_ = std::make_shared<Opened>(std::move(opened));
  if (address_.connect) return open_channel();
  address_.server ? open_tunnel() : open_socket();
}

void Connection::limit_opening_time() {
  timers_.cancel(opening_timer_);
  opening_timer_ = timers_.after(address_.connect_time_max, [this] {
    finish_opening(Failure(fmt::format("cannot connect to {}: no answer in time", address_.name),
                           static_cast<unsigned>(errc::timed_out)));
  });
}

void Connection::open_channel() {
  limit_opening_time();
  const std::weak_ptr attempt = opening_;
  address_.connect(address_, [this, attempt](std::shared_ptr<net::Channel> channel) {
    if (attempt.expired()) return;
    if (!channel) return finish_opening(Failure("no daemon answers at " + address_.name));
    channel_ = std::move(channel);
    finish_opening(std::nullopt);
  });
}

void Connection::open_socket() {
  const auto done = [this, attempt = std::weak_ptr(opening_)](
                        boost::system::error_code error, std::string_view text,
                        std::shared_ptr<net::FrameChannel> channel) {
    if (attempt.expired()) return;
    if (error) return finish_opening(Failure(connect_problem(address_.name, error, text)));
    channel_ = std::move(channel);
    finish_opening(std::nullopt);
  };
  net::connect_local(io_, address_.name, address_.connect_time_max, done);
}

void Connection::open_tunnel() {
  const std::weak_ptr attempt = opening_;
  limit_opening_time();
  try {
    std::array<int, 2> ends{};
    if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) != 0)
      throw Failure("cannot open a socket: " + std::generic_category().message(errno));
    const auto near = std::make_shared<net::FrameChannel>(
        net::FrameChannel::Socket(io_, {AF_UNIX, 0}, net::keep_from_children(ends[0])),
        std::make_shared<net::StreamPool>(), net::ChannelOptions());
    const auto opened = [this, attempt, near](const std::optional<Failure>& problem) {
      if (attempt.expired()) return;
      if (!problem) channel_ = near;
      on_tunnel(problem);
    };
    tunnel_.emplace(address_.server.value(), net::keep_from_children(ends[1]),
                    address_.connect_time_max,
                    [&io = io_, opened](const std::optional<Failure>& problem) {
                      boost::asio::post(io, std::bind_front(opened, problem));
                    });
  } catch (const std::runtime_error& error) {
    Failure problem(error.what());
    problem.set_usage(dynamic_cast<const UsageError*>(&error) != nullptr);
    boost::asio::post(io_, [this, attempt, problem] {
      if (!attempt.expired()) finish_opening(problem);
    });
  }
}

void Connection::on_tunnel(const std::optional<Failure>& problem) {
  ServerAddress& server = address_.server.value();
  const auto token =
      problem && problem->is(errc::denied) ? replacement_token(server) : std::nullopt;
  if (!token) return finish_opening(problem);
  server.token = *token;
  open_tunnel();
}

void Connection::finish_opening(const std::optional<Failure>& problem) {
  const Opened opened = std::move(*std::exchange(opening_, nullptr));
  timers_.cancel(opening_timer_);
  if (problem) {
    disconnect();
    return opened(problem);
  }
  // What was requested meanwhile has gone to the closed channel.
  handlers_.clear();
  hung_up_ = false;
  net::ChannelHandlers handlers;
  handlers.frame = [this](const wire::Frame& frame) {
    on_frame(frame);
    if (observer_) observer_();
  };
  handlers.writable = [this] { flush(); };
  handlers.closed = [this](std::string_view reason) {
    hung_up_ = true;
    hangup_reason_ = reason;
    if (observer_) observer_();
  };
  channel_->start(std::move(handlers));
  opened(std::nullopt);
}

std::uint64_t Connection::start(control::RequestEnvelope request, Handler handler) {
  const std::uint64_t id = next_id_++;
  auto frame = control::encode(id, std::move(request));
  if (!frame) throw Failure(frame.error().message());
  handlers_.emplace(id, std::make_shared<Handler>(std::move(handler)));
  outbox_.push_back(std::move(*frame));
  flush();
  return id;
}

void Connection::cancel(std::uint64_t id) {
  if (handlers_.erase(id) != 0) release(id);
}

void Connection::release(std::uint64_t id) {
  outbox_.push_back(
      control::encode(id, control::request(&control::Request::mutable_cancel)).value());
  flush();
}

bool Connection::notify(control::RequestEnvelope request) {
  return channel_->send(control::encode(next_id_++, std::move(request)).value());
}

void Connection::send(control::RequestEnvelope request) {
  outbox_.push_back(control::encode(next_id_++, std::move(request)).value());
  flush();
}

void Connection::flush() {
  while (!outbox_.empty()) {
    if (!channel_->send(outbox_.front())) return;
    outbox_.pop_front();
  }
}

Failure Connection::hangup() const {
  const std::string broken = tunnel_ ? tunnel_->problem() : "";
  Failure failure = refusal_.value_or(Failure(
      broken.empty() ? fmt::format("the daemon at {} closed the connection ({}): see its log",
                                   address_.name, hangup_reason_)
                     : fmt::format("the connection to {} broke: {}", address_.name, broken)));
  // Reconnecting does not bring a revoked token back, but its file may hold a new one.
  failure.set_disconnected(answered_ && (!failure.is(errc::denied) ||
                                         (address_.server && replacement_token(*address_.server))));
  return failure;
}

void Connection::on_frame(const wire::Frame& frame) {
  auto decoded = control::decode_answer(frame);
  if (!decoded) {
    refusal_.emplace(fmt::format("{} is not the socket of a canopyd of this version: {}",
                                 address_.name, decoded.error().reason));
    answered_ = false;
    hung_up_ = true;
    return channel_->close();
  }
  if (decoded->header.id() == 0 && decoded->header.has_failure()) {
    refusal_.emplace(decoded->header.failure().text(), decoded->header.failure().error());
    hung_up_ = true;
    return;
  }
  answered_ = true;
  ++answers_;
  if (decoded->header.minority_notice() && on_notice_) return on_notice_();
  const auto found = handlers_.find(decoded->header.id());
  if (found == handlers_.end()) return;
  const std::shared_ptr<Handler> handler = found->second;
  if (!decoded->header.more() && !is_event(*decoded)) handlers_.erase(found);
  (*handler)(*decoded, decoded->header.more());
}

}  // namespace canopy::client
