// How much the dispatcher sends to a queue member before it has a receipt.
#include <gtest/gtest.h>

#include "overlay/pattern/dispatcher.hpp"
#include "overlay/scribe/mini_net.hpp"

namespace canopy::pattern {
namespace {

using namespace std::chrono_literals;

// Returns the MiB in flight after some round trips to a member that takes everything.
std::size_t lane_mib_with_budget(std::size_t budget_mib) {
  scribe::test::MiniNet net(1);
  net.config.scribe.window_budget = budget_mib << 20;
  net.build(2);
  scribe::test::Box& box = *net.live()[0];
  const Host host{net.config.scribe, box.peer->pastry(), box.scribe(), box};
  const Filter member{.name = {"jobs", "ann"},
                      .literal = true,
                      .direct = true,
                      .queue = "workers",
                      .active = true,
                      .owner = net.live()[1]->ref,
                      .id = 1};
  Index index;
  const Table table(box.peers(), box.ref, index);
  index.add(member);
  Matches matches;
  index.match("ann", "jobs", matches);

  std::vector<Job*> touched;
  std::vector<interest::Delivery> sent;
  Dispatcher dispatcher(host, table, index, touched,
                        [&](PeerRef, const interest::Frame& frame, const Buffer&) {
                          sent.push_back(frame.delivery());
                        });
  const std::string quarter_mib(std::size_t{256} << 10, 'x');
  Job job;
  job.creator = "ann";
  job.items.resize(job.incomplete = 400, {{0, "jobs", quarter_mib}});
  for (std::uint32_t item = 0; item < job.items.size(); ++item)
    dispatcher.dispatch(job, item, matches);
  dispatcher.flush();
  EXPECT_EQ(sent.size(), 4U);

  for (int round = 0; round < 6; ++round) {
    net.run_for(100ms);
    for (const interest::Delivery& delivery : std::exchange(sent, {})) {
      interest::Receipt receipt;
      receipt.set_member(member.id);
      receipt.set_attempt(delivery.attempt());
      receipt.set_next(delivery.first() + delivery.count());
      receipt.set_room(1000);
      dispatcher.on_receipt(member.owner, receipt);
      dispatcher.flush();
    }
  }
  return sent.size() / 4;
}

TEST(LaneWindow, GrowsToItsLimitForADistantMember) { EXPECT_EQ(lane_mib_with_budget(32), 16U); }

TEST(LaneWindow, StaysWithinThePeersBudget) { EXPECT_EQ(lane_mib_with_budget(3), 3U); }

}  // namespace
}  // namespace canopy::pattern
