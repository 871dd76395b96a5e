#include "overlay/peer/log_trimming.hpp"

#include "base/error_cause.hpp"
#include "overlay/durable/calls.hpp"
#include "overlay/durable/epochs.hpp"

namespace canopy::node {

using durable::Answer;
using durable::Call;
using durable::Head;
using durable::LogCaller;

namespace {

void repeat_while_more(LogCaller& caller, Call call, durable::OnAnswer done) {
  // Only the first call sets the retention, because a repetition could undo somebody else's change.
  Call again = call;
  again.clear_age_ms_max();
  again.clear_bytes_max();
  caller.call(std::move(call), [&caller, again, done = std::move(done)](Answer&& answer) {
    if (answer.error() != 0 || !answer.more()) return done(std::move(answer));
    repeat_while_more(caller, again, done);
  });
}

// Fixes what is to be removed, so that no retry removes a message that was stored later.
boost::system::error_code set_purge_end(Call& call, const std::optional<ReplayStart>& before,
                                        const Answer& log) {
  const Head& head = log.head();
  if (before && before->kind == ReplayStart::Kind::earliest) return {};
  if (before && before->kind == ReplayStart::Kind::time) {
    if (before->value > log.time() + durable::clock_skew_ms_max)
      return explained(errc::bad_position, ErrorCause::future_time);
    call.set_time(std::min(before->value, log.time() + 1));
    return {};
  }
  const std::uint64_t end = before ? before->value : head.last() + 1;
  if (end == 0 || end > head.last() + 1) return errc::bad_position;
  call.set_position(end);
  call.set_epoch(position_in(head, end - 1).epoch);
  return {};
}

}  // namespace

Retention retention_of(const Head& head) {
  return {std::chrono::milliseconds(head.age_ms_max()), head.bytes_max(), head.keep_last()};
}

void set_retention(LogCaller& caller, Call call, const RetentionChange& change,
                   std::function<void(boost::system::error_code, const Retention&)> done) {
  call.set_kind(Call::SET_RETENTION);
  if (change.age) call.set_age_ms_max(static_cast<std::uint64_t>(change.age->count()));
  if (change.bytes) call.set_bytes_max(*change.bytes);
  call.set_keep_last(change.keep_last);
  repeat_while_more(caller, std::move(call), [done = std::move(done)](Answer&& answer) {
    done(error_code_of(answer), retention_of(answer.head()));
  });
}

// The first call removes nothing. It describes the log to a manager who may lack the right to join.
void purge_log(LogCaller& caller, Call call, const std::optional<ReplayStart>& before,
               std::function<void(boost::system::error_code, const PurgeResult&)> done) {
  call.set_kind(Call::PURGE);
  caller.call(call, [&caller, call, before, done = std::move(done)](Answer&& log) mutable {
    if (log.error() != 0) return done(error_code_of(log), {});
    if (const auto error = set_purge_end(call, before, log)) return done(error, {});
    repeat_while_more(caller, call, [first = log.head().first(), done](Answer&& answer) {
      if (answer.error() != 0) return done(error_code_of(answer), {});
      const Head& head = answer.head();
      done({}, {head.first() - std::min(first, head.first()), head.first(), head.last()});
    });
  });
}

}  // namespace canopy::node
