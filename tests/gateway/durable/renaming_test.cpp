// Setting a log aside on a disk that has no room for its copy.
#include <deque>
#include <set>

#include <gtest/gtest.h>

#include "gateway/durable/logs.hpp"
#include "overlay/durable/calls.hpp"
#include "overlay/wire/state_codec.hpp"

namespace canopy::durable {
namespace {

TEST(Renaming, WithoutRoomTheCopyIsRemovedAndTheNextAttemptWaits) {
  wire::GroupState state;
  state.name = {"orders-split", "ann"};
  state.group = Id::hash_of(state.name.name);
  const std::string definition = wire::encode_state(state);
  std::set<std::string> stored{"original"};
  std::deque<std::function<void()>> tasks;
  bool has_room = false;
  std::uint64_t now_ms = 1;
  Partition partition;
  partition.has_room = [&] { return has_room; };
  partition.now = [&] { return now_ms; };
  partition.call = [&](const queue::Action& action, const OnOutcome& done) {
    if (const auto* create = get_if<queue::CreateQueue>(&action)) stored.insert(create->queue.name);
    if (const auto* remove = get_if<queue::DeleteQueue>(&action)) stored.erase(remove->queue.name);
    tasks.emplace_back([&, done] {
      done(queue::Records{{{definition_key, definition}, {head_key, ""}}, {}, 1});
    });
  };
  const auto logs = std::make_shared<Logs>(partition);
  const auto set_aside = [&] {
    Call call = make_call(Call::SET_ASIDE, state.name);
    call.set_life(state.life);
    call.set_definition(definition);
    errc error = errc::timed_out;
    logs->call({"", {"", "", "original"}, to_buffer(call)},
               [&](const queue::Outcome& outcome) { error = error_of(to_answer(outcome)); });
    for (; !tasks.empty(); tasks.pop_front()) tasks.front()();
    return error;
  };

  EXPECT_EQ(set_aside(), errc::limit);
  EXPECT_EQ(stored, std::set<std::string>{"original"});
  has_room = true;
  EXPECT_EQ(set_aside(), errc::no_storage);
  now_ms += 600'000;
  EXPECT_EQ(set_aside(), errc{});
  EXPECT_EQ(stored, std::set{state.group.to_hex()});
}

}  // namespace
}  // namespace canopy::durable
