#include "canopy/client.hpp"

#include <array>
#include <sys/socket.h>
#include <utility>

#include <boost/asio/error.hpp>
#include <fmt/format.h>

#include "overlay/links/local_socket.hpp"

namespace canopy::tools {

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
         answer.header.has_presence() || answer.header.has_no_last() ||
         answer.header.has_request_ended() ||
         answer.header.what_case() == control::Answer::WHAT_NOT_SET;
}

}  // namespace

Buffer content_body(const wire::Headers& headers, std::string_view payload) {
  auto body = wire::encode_content(headers, payload, payload.size());
  if (!body) throw Failure(body.error().message());
  return std::move(*body);
}

void throw_if_failure(const control::AnswerEnvelope& answer) {
  if (const auto* failure = control::get_if<control::Failure>(answer))
    throw Failure(failure->text(), failure->error(), failure->cause());
}

Client::Client(DaemonAddress address) : address_(std::move(address)) {
  if (const auto problem = connect()) throw Failure(*problem);
}

std::optional<Failure> Client::open_socket() {
  std::optional<Failure> problem;
  bool done = false;
  net::connect_local(io_, address_.name, address_.connect_time_max,
                     [&](boost::system::error_code error, std::string_view text,
                         std::shared_ptr<net::FrameChannel> channel) {
                       done = true;
                       if (error)
                         problem.emplace(connect_problem(address_.name, error, text));
                       else
                         channel_ = std::move(channel);
                     });
  while (!done) io_.run_one();
  return problem;
}

std::optional<Failure> Client::open_tunnel() {
  std::array<int, 2> ends{};
  if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) != 0)
    return Failure("cannot open a socket: " + std::generic_category().message(errno));
  net::FrameChannel::Socket near(io_, {AF_UNIX, 0}, ends[0]);
  try {
    tunnel_.emplace(address_.server.value(), ends[1], address_.connect_time_max);
  } catch (const UsageError&) {
    throw;
  } catch (const Failure& failure) {
    const bool is_denied = failure.code() == static_cast<unsigned>(errc::denied);
    const auto token = is_denied ? replacement_token(*address_.server) : std::nullopt;
    if (!token) return failure;
    address_.server->token = *token;
    return open_tunnel();
  }
  channel_ = std::make_shared<net::FrameChannel>(
      std::move(near), std::make_shared<net::StreamPool>(), net::ChannelOptions());
  return std::nullopt;
}

void Client::disconnect() {
  if (channel_) channel_->close();
  handlers_.clear();
  outbox_.clear();
  version_.reset();
  refusal_.reset();
  hung_up_ = true;
}

std::optional<Failure> Client::connect() {
  disconnect();
  io_.restart();
  if (auto problem = address_.server ? open_tunnel() : open_socket()) return problem;
  hung_up_ = false;
  net::ChannelHandlers handlers;
  handlers.frame = [this](const wire::Frame& frame) { on_frame(frame); };
  handlers.writable = [this] { flush(); };
  handlers.closed = [this](std::string_view reason) {
    hung_up_ = true;
    hangup_reason_ = reason;
  };
  channel_->start(std::move(handlers));
  // Sending this along with the command's first request saves version() a round trip.
  if (address_.server) {
    start(control::request(&control::Request::mutable_version),
          [this](const control::AnswerEnvelope& answer, bool) {
            if (const auto* version = control::get_if<control::Version>(answer))
              version_ = *version;
          });
  }
  return std::nullopt;
}

void Client::require_log_labels(std::string_view option, Deadline deadline) {
  if (!version(deadline).log_labels())
    throw Failure("this daemon does not support " + std::string(option) + ": upgrade canopyd");
}

const control::Version& Client::version(Deadline deadline) {
  if (!version_)
    version_ =
        ask<control::Version>(control::request(&control::Request::mutable_version), deadline);
  return *version_;
}

Client::~Client() {
  if (channel_) channel_->close();
}

std::uint64_t Client::start(control::RequestEnvelope request, Handler handler) {
  const std::uint64_t id = next_id_++;
  auto frame = control::encode(id, std::move(request));
  if (!frame) throw Failure(frame.error().message());
  handlers_.emplace(id, std::move(handler));
  outbox_.push_back(std::move(*frame));
  flush();
  return id;
}

void Client::cancel(std::uint64_t id) {
  if (handlers_.erase(id) == 0) return;
  outbox_.push_back(
      control::encode(id, control::request(&control::Request::mutable_cancel)).value());
  flush();
}

bool Client::notify(control::RequestEnvelope request) {
  return channel_->send(control::encode(next_id_++, std::move(request)).value());
}

void Client::send(control::RequestEnvelope request) {
  outbox_.push_back(control::encode(next_id_++, std::move(request)).value());
  flush();
}

void Client::flush() {
  while (!outbox_.empty()) {
    if (!channel_->send(outbox_.front())) return;
    outbox_.pop_front();
  }
}

Failure Client::hangup() const {
  const std::string broken = tunnel_ ? tunnel_->problem() : "";
  Failure failure = refusal_.value_or(Failure(
      broken.empty() ? fmt::format("the daemon at {} closed the connection ({}): see its log",
                                   address_.name, hangup_reason_)
                     : fmt::format("the connection to {} broke: {}", address_.name, broken)));
  // Reconnecting does not bring a revoked token back, but its file may hold a new one.
  failure.set_disconnected(answered_ && (failure.code() != static_cast<unsigned>(errc::denied) ||
                                         (address_.server && replacement_token(*address_.server))));
  return failure;
}

bool Client::run(const std::function<bool()>& done, Deadline deadline) {
  while (!done()) {
    if (hung_up_) {
      if (hangup_expected_ && !refusal_) return false;
      throw hangup();
    }
    io_.restart();
    if (!deadline) {
      io_.run_one();
    } else if (io_.run_one_until(*deadline) == 0 && std::chrono::steady_clock::now() >= *deadline) {
      return done();
    }
  }
  return true;
}

void Client::on_frame(const wire::Frame& frame) {
  auto decoded = control::decode_answer(frame);
  if (!decoded)
    throw Failure(fmt::format("{} is not the socket of a canopyd of this version: {}",
                              address_.name, decoded.error().reason));
  if (decoded->header.id() == 0 && decoded->header.has_failure()) {
    refusal_.emplace(decoded->header.failure().text(), decoded->header.failure().error());
    hung_up_ = true;
    return;
  }
  answered_ = true;
  const auto found = handlers_.find(decoded->header.id());
  if (found == handlers_.end()) return;
  if (decoded->header.more() || is_event(*decoded))
    return found->second(*decoded, decoded->header.more());
  const Handler handler = std::move(found->second);
  handlers_.erase(found);
  handler(*decoded, false);
}

}  // namespace canopy::tools
