#include "durable/appender.hpp"

#include "durable/calls.hpp"

namespace canopy::durable {

namespace {
constexpr std::size_t append_bytes_max = std::size_t{1} << 20;  // unless it has one message
constexpr int append_chunks_max = 1024;
constexpr Duration lane_idle_max = std::chrono::minutes(1);
}  // namespace

void Appender::append(const wire::Publish& publish, scribe::Events::Stored done) {
  Lane& lane = lanes_[publish.group];
  lane.used = client_.host().env.now();
  lane.waiting.push_back({publish, std::move(done)});
  if (lane.waiting.size() == 1)
    client_.host().after({}, [this, group = publish.group] { send(group); });
  expire_later();
}

void Appender::send(const Id& group) {
  const auto& waiting = lanes_.at(group).waiting;
  const wire::Publish& first = waiting.front().publish;
  Call call = make_call(Call::APPEND, first.name, first.proof);
  std::size_t bytes = 0;
  for (const Waiting& next : waiting) {
    bytes += next.publish.body.size();
    const bool full = bytes > append_bytes_max || call.chunks_size() == append_chunks_max;
    if (next.publish.proof != first.proof || (full && call.chunks_size() != 0)) break;
    *call.add_chunks() = to_chunk(next.publish);
  }
  const int sent = call.chunks_size();
  client_.call(std::move(call),
               [this, group, sent](Answer&& answer) { answered(group, sent, answer); });
}

void Appender::answered(const Id& group, int sent, const Answer& answer) {
  auto& waiting = lanes_.at(group).waiting;
  const errc error = error_of(answer);
  auto end = error == errc{} ? waiting.begin() + sent : waiting.end();
  if (error == errc::denied) {  // publishes with other tokens get their own answer
    end = std::stable_partition(waiting.begin(), waiting.end(),
                                [proof = waiting.front().publish.proof](const Waiting& one) {
                                  return one.publish.proof == proof;
                                });
  }
  const std::vector<Waiting> finished(std::make_move_iterator(waiting.begin()),
                                      std::make_move_iterator(end));
  waiting.erase(waiting.begin(), end);
  if (!waiting.empty()) send(group);
  if (error == errc::unsupported || error == errc::no_such_group) lanes_.erase(group);

  wire::Position last{answer.head().epoch(), answer.position() - 1};
  for (const Waiting& one : finished) {
    last.sequence += one.publish.count;
    one.done(error, last);
  }
}

void Appender::expire_later() {
  if (lanes_.empty() || std::exchange(expiring_, true)) return;
  client_.host().after(lane_idle_max, [this] {
    expiring_ = false;
    std::erase_if(lanes_, [now = client_.host().env.now()](const auto& entry) {
      return entry.second.waiting.empty() && now - entry.second.used >= lane_idle_max;
    });
    expire_later();
  });
}

}  // namespace canopy::durable
