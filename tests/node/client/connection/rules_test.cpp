// The rules that the command and the library share, fed with answers.
#include <deque>
#include <random>
#include <set>

#include <gtest/gtest.h>

#include "node/client/connection/commit_tracker.hpp"
#include "node/client/connection/publish_pipeline.hpp"
#include "node/client/connection/reconnecting.hpp"
#include "node/client/connection/request_window.hpp"
#include "node/client/connection/resume_point.hpp"
#include "node/client/connection/work_account.hpp"
#include "support/seeds.hpp"

namespace canopy::client {
namespace {

using namespace std::chrono_literals;

control::Answer joined(std::optional<std::uint64_t> position = {}) {
  control::Answer answer;
  answer.mutable_joined();
  if (position) answer.mutable_position()->set_sequence(*position);
  return answer;
}

control::Answer message(std::uint64_t position) {
  control::Answer answer;
  answer.mutable_message();
  answer.mutable_position()->set_sequence(position);
  return answer;
}

control::Greeting greeting(NodeState state, std::uint64_t incarnation) {
  control::Greeting made;
  made.set_state(static_cast<std::uint32_t>(state));
  made.mutable_self()->set_incarnation(incarnation);
  return made;
}

TEST(ResumePoint, continues_after_the_last_answer) {
  ResumePoint point;
  control::Join join;
  point.prepare(join, {});
  EXPECT_FALSE(join.has_resume_after());
  EXPECT_FALSE(point.note(joined(4), {}));
  EXPECT_FALSE(point.note(message(5), {}));
  point.prepare(join, {});
  EXPECT_EQ(join.resume_after().sequence(), 5U);
  EXPECT_FALSE(point.note(joined(5), {}));
}

TEST(ResumePoint, reports_a_loss_wherever_it_cannot_resume) {
  std::array<control::Join, 4> joins;
  joins[0].set_queue_group("w");
  joins[1].set_direct(true);
  joins[2].set_last(true);
  joins[3].set_pattern(true);
  for (control::Join& join : joins) {
    ResumePoint point;
    for (const bool again : {false, true}) {
      point.prepare(join, {});
      EXPECT_FALSE(join.has_resume_after());
      EXPECT_EQ(point.note(join.pattern() ? joined() : joined(1), {}), again);
    }
  }
}

TEST(ReconnectWindow, gives_a_joining_daemon_more_time_once) {
  const ReconnectWindow::Time start(1h);
  ReconnectWindow window(5s);
  window.begin(Failure("gone"), start);
  EXPECT_EQ(window.deadline(), start + 5s);
  EXPECT_FALSE(window.accepts(greeting(NodeState::joining, 1), DaemonService::groups, start + 1s));
  EXPECT_TRUE(window.accepts(greeting(NodeState::joining, 1), DaemonService::queues, start + 9s));
  EXPECT_EQ(window.deadline(), start + 31s);
}

TEST(ReconnectWindow, avoids_a_daemon_that_hangs_up_at_once_and_limits_retries) {
  const ReconnectWindow::Time start(1h);
  const Failure temporary("late", static_cast<unsigned>(errc::timed_out));
  ReconnectWindow window(5s);
  EXPECT_FALSE(window.may_retry(temporary, start));
  window.reconnected(greeting(NodeState::active, 1), start);
  EXPECT_TRUE(window.may_retry(temporary, start + 4s));
  EXPECT_FALSE(window.may_retry(temporary, start + 5s));
  window.begin(Failure("gone"), start + 10ms);
  EXPECT_FALSE(window.accepts(greeting(NodeState::active, 1), DaemonService::groups, start + 2s));
  EXPECT_TRUE(window.accepts(greeting(NodeState::active, 2), DaemonService::groups, start + 2s));
}

TEST(CommitTracker, sends_the_latest_position_until_it_is_stored) {
  CommitTracker commits;
  commits.move_to({1, 1});
  commits.begin();
  commits.move_to({1, 2});
  EXPECT_FALSE(commits.is_due());
  commits.succeeded();
  EXPECT_EQ(commits.begin().sequence, 2U);
  commits.failed();
  ASSERT_TRUE(commits.is_due());
  commits.begin();
  commits.succeeded();
  commits.move_to({1, 2});
  EXPECT_TRUE(commits.is_stored());
}

TEST(RequestWindow, limits_both_requests_and_bytes) {
  RequestWindow window(2, 2, 100, 100);
  const auto large = window.sent(100, {});
  EXPECT_FALSE(window.has_room());
  window.answered(large, MonoTime(1ms));
  window.sent(1, MonoTime(1ms));
  EXPECT_TRUE(window.has_room());
  window.sent(1, MonoTime(1ms));
  EXPECT_FALSE(window.has_room());
}

TEST(PublishPipeline, keeps_what_is_retried_or_unanswered_and_settles_the_rest_once) {
  PublishPipeline pipeline(RequestWindow(1, 1));
  wire::BatchWriter writer;
  for (const char* text : {"a", "b", "c", "d"}) writer.append_encoded(text);
  auto flight = pipeline.start(10, writer.finish(), {});
  std::map<std::uint64_t, std::uint64_t> positions;
  const auto feed = [&](const control::Answer& answer, bool more) {
    pipeline.on_answer(
        flight, answer, more, {},
        [](const PublishOutcome& outcome) { return outcome.failure != nullptr; },
        [&](const PublishOutcome& outcome) {
          positions[outcome.number] += outcome.first.position();
        });
  };
  control::Answer answer;
  control::BatchOutcome& part = *answer.mutable_batch_outcome();
  feed(answer, true);  // the group is waiting for a subscriber
  part.add_indices(0);
  part.add_indices(2);
  part.mutable_published()->set_epoch(1);
  part.mutable_published()->set_position(5);
  feed(answer, true);
  feed(answer, true);
  part.Clear();
  part.set_offset(3);
  part.set_count(1);
  part.mutable_failure();
  feed(answer, true);
  EXPECT_EQ(pipeline.first_waiting(), 13U);
  EXPECT_FALSE(pipeline.window().has_room());
  std::map<std::uint64_t, std::uint32_t> unconfirmed;
  pipeline.on_disconnected(
      [&](std::uint64_t number, std::uint32_t count) { unconfirmed[number] = count; });
  EXPECT_EQ(unconfirmed, (decltype(unconfirmed){{11, 1}}));
  std::string resent;
  while (pipeline.has_waiting() && pipeline.window().has_room()) {
    const auto [number, batch] = pipeline.take_waiting(false);
    resent += batch.body.view();
    flight = pipeline.start(number, batch, {});
    answer.mutable_published()->set_position(6 + resent.size());
    feed(answer, false);
  }
  EXPECT_EQ(resent, "bd");
  EXPECT_EQ(positions, (decltype(positions){{10, 5}, {11, 7}, {12, 6}, {13, 8}}));
}

TEST(PublishBacklog, settles_every_message_once_and_in_order_through_random_outages) {
  for (std::uint64_t seed = 0; seed < seeds_or(2000); ++seed) {
    SCOPED_TRACE(seed);
    std::mt19937_64 random(seed);
    PublishBacklog backlog;
    std::deque<std::uint64_t> in_flight;
    std::uint64_t made = 0;
    for (std::uint64_t settled = 0; settled < 100;) {
      const std::uint64_t step = random() % 10;
      if (step == 0) {
        backlog.retry_all();
        in_flight.clear();
      } else if (step < 3) {
        wire::BatchWriter writer;
        const std::uint64_t first = made;
        for (auto left = 1 + random() % 5; left > 0; --left)
          writer.append_encoded(std::to_string(made++));
        backlog.hold(first, writer.finish());
      } else if (step < 6 && backlog.has_waiting()) {
        const auto [first, batch] = backlog.take_waiting(step == 3);
        backlog.sent(first, batch);
        for (std::uint32_t i = 0; i < batch.count; ++i) in_flight.push_back(first + i);
      } else if (!in_flight.empty()) {
        ASSERT_TRUE(backlog.is_in_flight(settled, 1));
        backlog.settle(settled, 1);
        ASSERT_FALSE(backlog.is_in_flight(settled++, 1));
        in_flight.pop_front();
      }
      ASSERT_EQ(backlog.messages_in_flight(), in_flight.size());
    }
  }
}

// Whether the present daemon's jobs that the account confirms are exactly those that are done.
bool confirms_what_is_done(const WorkAccount& account, const std::vector<int>& sent,
                           const std::set<int>& done) {
  control::Progress report;
  account.confirm(report);
  return std::cmp_equal(report.work_size() == 0 ? 0 : report.work(0).count(),
                        std::ranges::count_if(sent, [&](int job) { return done.contains(job); }));
}

TEST(WorkAccount, every_job_has_one_owner_through_random_outages_and_recalls) {
  for (std::uint64_t seed = 0; seed < seeds_or(2000); ++seed) {
    SCOPED_TRACE(seed);
    std::mt19937_64 random(seed);
    WorkAccount account{.shares = true};
    account.note(joined());
    std::vector<int> sent;  // by the present daemon
    std::deque<int> waiting;
    std::set<int> done;  // here or by another worker
    for (int jobs = 0; jobs < 100;) {
      const std::uint64_t step = random() % 12;
      if (step < 2) {
        const auto kept =
            static_cast<std::ptrdiff_t>(account.hand_back(account.started, true).work(0).count());
        control::Answer outcome;
        outcome.mutable_handed_back()->set_kept(step == 0);
        if (step != 0) done.insert(sent.begin() + kept, sent.end());
        account.note(outcome);
        waiting.resize(account.received - account.started);
      }
      if (step < 3) {
        account.disconnected();
        account.note(joined());
        sent.clear();
      } else if (step < 8) {
        account.note(message(0));
        sent.push_back(jobs);
        waiting.push_back(jobs++);
      } else if (!waiting.empty()) {
        ASSERT_TRUE(done.insert(waiting.front()).second);
        waiting.pop_front();
        account.done = ++account.started;
      }
      ASSERT_TRUE(confirms_what_is_done(account, sent, done));
      ASSERT_EQ(done.size() + waiting.size(), static_cast<std::size_t>(jobs));
    }
  }
}

}  // namespace
}  // namespace canopy::client
