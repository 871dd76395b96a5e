#include "overlay/durable/bridge_progress.hpp"

#include "base/error_cause.hpp"
#include "overlay/durable/calls.hpp"

namespace canopy::durable {
namespace {

constexpr Duration bridge_answer_timeout = std::chrono::seconds(1);
constexpr Duration bridge_question_pause = std::chrono::milliseconds(50);
constexpr Duration bridge_stall_max = std::chrono::seconds(5);

// One call of await_bridges(). Each step passes a copy of this state on to the next.
struct BridgeWait {
  void ask() const {
    if (!describe) {
      on_log({});
      return;
    }
    logs->call(*describe, std::bind_front(&BridgeWait::on_log, *this));
  }

  void on_log(const Answer& log) const {
    BridgeProgress registered;
    for (const Consumer& consumer : log.consumers()) {
      // What has expired is lost in any case.
      const std::uint64_t unread = std::max(consumer.position() + 1, log.head().first());
      if (consumer.name().starts_with(bridge_consumer_prefix))
        registered.add({unread, log.head().last(), true});
    }
    host->scribe.request(gateways_group(), question,
                         {.to_all = true, .within = bridge_answer_timeout, .reachable_only = true},
                         std::bind_front(&BridgeWait::on_answers, *this, registered));
  }

  void on_answers(BridgeProgress slowest, const scribe::RequestOutcome& outcome) {
    for (const auto& reply : outcome.replies) {
      Answer answer;
      const bool is_parsed = parse(reply.body.view(), answer);
      if (is_parsed && answer.has_head())
        slowest.add({answer.position(), answer.head().last(), answer.more()});
    }
    if (end == 0) end = slowest.last;
    const bool have_read_all = slowest.next > end;
    if (have_read_all && outcome.error != errc::timed_out) {
      done({});
      return;
    }
    if (!have_read_all && slowest.next != next) {
      next = slowest.next;
      progress_at = host->env.now();
    }
    if (host->env.now() < progress_at + bridge_stall_max) {
      host->env.after(bridge_question_pause, [*this] { ask(); });
    } else if (have_read_all || !slowest.is_blocked) {
      done({});
    } else {
      done(explained(errc::unavailable, ErrorCause::bridge_backlog));
    }
  }

  Host* host;
  Client* logs;
  std::optional<Call> describe;  // It is empty if no gateway serves the log.
  Buffer question;
  scribe::Completion done;
  MonoTime progress_at;    // When `next` last changed.
  std::uint64_t next = 0;  // The first unread position of the slowest bridge.
  std::uint64_t end = 0;   // The log's end in the first answers. Later messages are not awaited.
};

}  // namespace

void BridgeProgress::add(const BridgeProgress& other) {
  if (other.next < next) is_blocked = other.is_blocked;
  next = std::min(next, other.next);
  last = std::max(last, other.last);
}

Buffer answer_bridge_question(const Buffer& question, const FindBridgeProgress& find) {
  if (question.empty()) return {};  // A Finder only wants to know that this gateway exists.
  Call call;
  const bool is_parsed = parse(question.view(), call);
  if (!is_parsed) return {};
  const BridgeProgress progress = find(group_of(call));
  Answer answer;
  answer.set_position(progress.next);
  answer.mutable_head()->set_last(progress.last);
  answer.set_more(progress.is_blocked);
  return to_buffer(answer);
}

void await_bridges(Client& logs, const wire::GroupState& group, const wire::ProofRef& to_manage,
                   const scribe::Completion& done) {
  logs.check(group, [&logs, name = group.name, to_manage, done](boost::system::error_code absence) {
    BridgeWait wait{&logs.host(), &logs,     {}, to_buffer(make_call(Call::PROBE, name)),
                    done,         logs.now()};
    if (!absence) {
      wait.describe = make_call(Call::DESCRIBE, name, to_manage);
      wait.describe->set_as_manager(true);
    }
    wait.ask();
  });
}

}  // namespace canopy::durable
