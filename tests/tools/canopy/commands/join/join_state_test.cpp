#include "canopy/commands/join/join_state.hpp"

#include <gtest/gtest.h>

namespace canopy::tools {
namespace {

using Group = JoinState::Group;
using Stop = JoinState::Stop;
using Result = JoinState::Result;

TEST(JoinState, a_group_ends_once) {
  JoinState state(2, 0, true);
  state.end(0, Group::failed);
  state.end(0, Group::complete);
  EXPECT_TRUE(state.is(0, Group::failed));
  EXPECT_TRUE(state.has_active());
  state.end(1, Group::complete);
  EXPECT_FALSE(state.has_active());
  EXPECT_EQ(state.result(), Result::failure);
}

TEST(JoinState, an_endless_join_succeeds_only_while_it_has_all_its_groups) {
  for (const Stop reason : {Stop::signal, Stop::timeout}) {
    JoinState state(2, 0, false);
    state.on_joined(0);
    state.on_message();
    EXPECT_FALSE(state.is_finished(false));
    state.stop(reason);
    EXPECT_TRUE(state.is_finished(true));
    EXPECT_EQ(state.result(), reason == Stop::signal ? Result::failure : Result::not_joined);
    state.on_joined(1);
    EXPECT_EQ(state.result(), Result::success);
    state.end(1, Group::failed);
    EXPECT_EQ(state.result(), Result::failure);
  }
}

TEST(JoinState, a_timeout_fails_before_the_count_or_the_end) {
  for (const bool has_end : {false, true}) {
    JoinState state(1, has_end ? 0 : 2, has_end);
    state.on_joined(0);
    state.on_message();
    state.stop(Stop::timeout);
    EXPECT_EQ(state.result(), Result::unfinished);
    has_end ? state.end(0, Group::complete) : state.on_message();
    EXPECT_EQ(state.result(), Result::success);
  }
}

TEST(JoinState, the_count_does_not_hide_a_failed_group) {
  JoinState state(2, 1, false);
  state.on_joined(0);
  state.end(1, Group::failed);
  state.on_message();
  EXPECT_EQ(state.result(), Result::failure);
}

TEST(JoinState, output_that_is_cut_fails_a_count_or_a_replay) {
  for (JoinState state : {JoinState(1, 1, false), JoinState(1, 0, true)}) {
    state.on_joined(0);
    state.on_message();
    state.end(0, Group::complete);
    state.stop(Stop::signal);
    EXPECT_EQ(state.result(), Result::success);
    state.on_output_cut();
    EXPECT_EQ(state.result(), Result::failure);
  }
}

TEST(JoinState, a_loss_lets_earlier_jobs_finish_and_then_fails) {
  JoinState state(1, 1, false);
  state.stop(Stop::loss);
  EXPECT_TRUE(state.is_finished(false));
  EXPECT_FALSE(state.is_finished(true));
  state.on_message();
  EXPECT_TRUE(state.is_finished(true));
  EXPECT_EQ(state.result(), Result::failure);
}

TEST(JoinState, nothing_is_committed_for_a_reader_that_left_early_by_itself) {
  JoinState state(1, 1, false);
  EXPECT_TRUE(state.may_commit());
  state.stop(Stop::output_closed);
  EXPECT_FALSE(state.may_commit());
  JoinState signalled = state;
  signalled.stop(Stop::signal);
  EXPECT_TRUE(signalled.may_commit());
  state.on_message();
  EXPECT_TRUE(state.may_commit());
}

}  // namespace
}  // namespace canopy::tools
