#include "canopy/commands/queue/receive_stream.hpp"

#include <fmt/format.h>

#include "canopy/output/output_reader.hpp"
#include "io/clock.hpp"

namespace canopy::tools {

namespace json = boost::json;

namespace {

constexpr std::size_t receives_min = 2;
constexpr std::size_t receives_max = 512;

}  // namespace

json::object deletion_of(const QueueClient& queues, const json::array& messages) {
  json::array entries;
  for (const json::value& message : messages) {
    json::object entry;
    entry["Id"] = std::to_string(entries.size());
    entry["ReceiptHandle"] = text_of(message.as_object(), "ReceiptHandle");
    entries.push_back(std::move(entry));
  }
  json::object parameters = queues.parameters();
  parameters["Entries"] = std::move(entries);
  return parameters;
}

void require_deleted(QueueClient& queues, const json::object& answer) {
  if (const auto failure = failure_in_batch(queues, answer))
    throw Failure(fmt::format("printed, but not deleted: {}", failure->what()), *failure);
}

ReceiveStream::ReceiveStream(QueueClient& queues, json::object parameters, bool removes,
                             Print print)
    : queues_(queues),
      parameters_(std::move(parameters)),
      removes_(removes),
      print_(std::move(print)),
      window_(receives_min, receives_max) {}

void ReceiveStream::run(std::uint64_t messages_max) {
  unasked_ = messages_max;
  bool reconnected = false;
  queues_.context().client.retry(DaemonService::queues, [&] {
    if (std::exchange(reconnected, true)) {
      for (Deletion& deletion : deletions_)
        deletion.reply = queues_.start("DeleteMessageBatch", deletion.parameters);
    } else {
      for (fill_window(); !receives_.empty(); fill_window()) print_oldest();
    }
    confirm_deletions();
  });
}

const QueueReply& ReceiveStream::await(const Reply& reply) {
  Context& context = queues_.context();
  if (!context.client.run([&] { return reply->has_value(); }, context.deadline()))
    throw Failure("timed out: try a longer --timeout");
  return reply->value();
}

void ReceiveStream::fill_window() {
  while (!deletions_.empty() &&
         (deletions_.front().reply->has_value() || deletions_.size() > 2 * window_.size()))
    confirm_oldest_deletion();
  while (!ending_ && unasked_ != 0 && receives_.size() < window_.size()) {
    const std::uint64_t count = std::min(unasked_, batch_entries_max);
    unasked_ -= count;
    parameters_["MaxNumberOfMessages"] = count;
    receives_.push_back({{net::mono_now(), receives_.size() + 1},
                         count,
                         queues_.start("ReceiveMessage", parameters_)});
  }
  queues_.context().client.io().poll();  // the requests must leave before printing can block
}

void ReceiveStream::print_oldest() {
  const Receive receive = receives_.front();
  receives_.pop_front();
  const QueueReply& reply = await(receive.reply);
  json::object answer = reply.failure ? json::object() : reply.object();
  const json::array* messages = answer["Messages"].if_array();
  if (messages == nullptr || messages->empty()) {
    ending_ = true;
    return;
  }
  try {
    for (const json::value& message : *messages) print_(message.as_object());
    if (removes_) await_output_read();
  } catch (...) {
    confirm_deletions();  // of the messages that were printed before the output ended
    throw;
  }
  if (removes_) {
    json::object parameters = deletion_of(queues_, *messages);
    Reply deleted = queues_.start("DeleteMessageBatch", parameters);
    deletions_.push_back({std::move(parameters), std::move(deleted)});
  }
  const MonoTime now = net::mono_now();
  unasked_ += receive.count - messages->size();
  window_.acknowledged(receive.mark, 1, now);
  ending_ |= now - receive.mark.sent > visibility_min / 2;
}

void ReceiveStream::confirm_oldest_deletion() {
  require_deleted(queues_, await(deletions_.front().reply).object());
  deletions_.pop_front();
}

void ReceiveStream::confirm_deletions() {
  while (!deletions_.empty()) confirm_oldest_deletion();
}

}  // namespace canopy::tools
