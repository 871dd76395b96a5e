#include "support/cluster/client.hpp"

#include <stdexcept>
#include <utility>

namespace canopy::system_test {
namespace {

constexpr auto answer_time_max = std::chrono::seconds(30);
// Tests publish at a fixed rate, also while a starved daemon reads nothing for seconds.
constexpr std::size_t unsent_bytes_max = std::size_t{256} << 20;

// No test of this client joins a pattern or a log with subjects, whose batches are named.
control::AnswerEnvelope message_of_batch(const control::AnswerEnvelope& answer,
                                         std::uint32_t index) {
  const control::MessageBatch& batch = answer.header.message_batch();
  if (batch.named()) wrong_answer(answer);
  control::Message message;
  *message.mutable_id() = batch.id();
  message.mutable_id()->set_sequence(batch.id().sequence() + index);
  message.set_epoch(batch.epoch());
  if (batch.position() != 0) message.set_position(batch.position() + index);
  message.set_stored_at_ms(batch.stored_at_ms());
  auto single =
      control::make_answer(message, wire::slice_batch(answer.body, batch.count(), index, 1));
  single.header.set_id(answer.header.id());
  return single;
}

}  // namespace

void wrong_answer(const control::AnswerEnvelope& answer) {
  if (const auto* failure = control::get_if<control::Failure>(answer))
    throw std::runtime_error("failure: " + failure->text());
  throw std::runtime_error("an answer of another kind");
}

Client::~Client() { close(); }

void Client::close() {
  if (channel_) channel_->close();
  channel_.reset();
  waiting_.clear();
}

bool Client::connect() {
  if (channel_) return true;
  bool over = false;
  net::connect_local(
      io_, path_, std::chrono::seconds(5),
      [&](boost::system::error_code, std::string_view, std::shared_ptr<net::FrameChannel> channel) {
        channel_ = std::move(channel);
        over = true;
      },
      {.queue_bytes_max = unsent_bytes_max});
  while (!over) {
    io_.restart();
    io_.run_one();
  }
  if (!channel_) return false;
  net::ChannelHandlers handlers;
  handlers.frame = [this](const wire::Frame& frame) {
    auto answer = control::decode_answer(frame);
    if (!answer) return;
    if (!answer->header.has_message_batch()) return pass_on(*answer);
    for (std::uint32_t i = 0; i < answer->header.message_batch().count(); ++i)
      pass_on(message_of_batch(*answer, i));
  };
  handlers.closed = [this](std::string_view) { channel_.reset(); };
  channel_->start(std::move(handlers));
  return channel_ && channel_->send(control::encode(++last_id_, control::hello()).value());
}

void Client::pass_on(const control::AnswerEnvelope& answer) {
  const auto waiting = waiting_.find(answer.header.id());
  if (waiting != waiting_.end()) OnAnswer(waiting->second)(answer);
}

std::uint64_t Client::send(control::RequestEnvelope request, OnAnswer on_answer) {
  const std::uint64_t id = ++last_id_;
  if (!connect()) throw std::runtime_error("nobody answers at " + path_);
  auto frame = control::encode(id, std::move(request));
  if (!frame) throw std::runtime_error("a request that cannot be encoded");
  waiting_[id] = std::move(on_answer);
  if (!channel_->send(std::move(*frame))) throw std::runtime_error(path_ + " reads nothing");
  return id;
}

void Client::cancel(std::uint64_t id) {
  forget(id);
  if (!channel_) return;
  if (auto frame = control::encode(id, control::request(&control::Request::mutable_cancel)))
    channel_->send(std::move(*frame));
}

boost::json::value Client::call(control::RequestEnvelope request) {
  const std::vector<control::AnswerEnvelope> parts = ask_any(std::move(request));
  if (!parts.back().header.has_queue_answer()) wrong_answer(parts.back());
  return client::json_in(parts);
}

std::vector<control::AnswerEnvelope> Client::ask_any(control::RequestEnvelope request) {
  std::vector<control::AnswerEnvelope> parts;
  bool whole = false;
  const std::uint64_t id = send(std::move(request), [&](const control::AnswerEnvelope& envelope) {
    parts.push_back(envelope);
    whole = !envelope.header.more();
  });
  const auto deadline = std::chrono::steady_clock::now() + answer_time_max;
  while (!whole && channel_ && std::chrono::steady_clock::now() < deadline) {
    io_.restart();
    io_.run_one_for(std::chrono::milliseconds(100));
  }
  forget(id);
  if (!whole) throw std::runtime_error("no answer from " + path_);
  return parts;
}

}  // namespace canopy::system_test
