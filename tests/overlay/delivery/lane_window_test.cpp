// How much the dispatcher sends to a queue member before it has a receipt.
#include <gtest/gtest.h>

#include "overlay/delivery/dispatcher.hpp"
#include "overlay/scribe/mini_net.hpp"

namespace canopy::delivery {
namespace {

using namespace std::chrono_literals;

struct NoOwner final : interest::Changes::Owner {
  void on_news(const interest::Table::News& /*news*/) override {}
  void on_answered(std::uint64_t /*filter*/, bool /*is_complete*/) override {}
};

// Returns the MiB in flight after some round trips to a member that takes everything.
std::size_t lane_mib_with_budget(std::size_t budget_mib) {
  scribe::test::MiniNet net(1);
  net.config.scribe.window_budget = budget_mib << 20;
  net.build(2);
  scribe::test::Box& box = *net.live()[0];
  const interest::Host host{net.config.scribe, box.peer->pastry(), box.scribe(), box};
  const interest::Filter member{.name = {"jobs", "ann"},
                                .literal = true,
                                .kind = interest::FilterKind::direct,
                                .queue = "workers",
                                .stage = interest::FilterStage::active,
                                .owner = net.live()[1]->ref,
                                .id = 1};
  interest::Index index;
  interest::Table table(box.peers(), box.ref, index);
  interest::Entry entry;
  index.add(member, entry);
  interest::Matches matches;
  index.match("ann", "jobs", matches);

  std::vector<channel::PendingBatch*> touched;
  std::vector<interest::pb::Delivery> sent;
  interest::Rounds rounds(host, {});
  NoOwner owner;
  interest::Changes changes(host, table, rounds, owner);
  OverdueNotices notices(host, changes, {}, {});
  Dispatcher dispatcher(host, table, index, touched, notices,
                        [&](PeerRef, const interest::pb::Frame& frame, const Buffer&) {
                          sent.push_back(frame.delivery());
                        });
  const std::string quarter_mib(std::size_t{256} << 10, 'x');
  channel::PendingBatch pending;
  pending.creator = "ann";
  pending.items.resize(pending.incomplete = 400, {{0, "jobs", quarter_mib}});
  for (std::uint32_t item = 0; item < pending.items.size(); ++item)
    dispatcher.dispatch(pending, item, matches);
  dispatcher.flush();
  EXPECT_EQ(sent.size(), 4U);

  for (int round = 0; round < 6; ++round) {
    net.run_for(100ms);
    for (const interest::pb::Delivery& delivery : std::exchange(sent, {})) {
      interest::pb::Receipt receipt;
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
}  // namespace canopy::delivery
