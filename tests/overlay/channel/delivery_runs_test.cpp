#include "overlay/channel/delivery_runs.hpp"

#include <gtest/gtest.h>

#include "base/random.hpp"

namespace canopy::channel {
namespace {

using Addressees = std::vector<std::vector<std::uint64_t>>;  // of each message

bool read_runs(const interest::pb::Delivery& delivery, Addressees& all) {
  return for_each_run(delivery, [&](std::uint32_t count, std::span<const std::uint64_t> ids) {
    all.insert(all.end(), count, std::vector(ids.begin(), ids.end()));
    return true;
  });
}

TEST(DeliveryRuns, AreReadAsWrittenAndDamageNeverNamesFurtherMessages) {
  for (std::uint64_t seed = 1; seed <= 500; ++seed) {
    Random random(seed);
    interest::pb::Delivery delivery;
    RunWriter writer(delivery);
    Addressees written(1 + random.below(20));
    for (auto& ids : written) {
      for (std::uint64_t count = 1 + random.below(2); count > 0; --count)
        writer.add_member(ids.emplace_back(random.below(2)), false);
      writer.end_message();
    }
    delivery.set_shared(true);
    delivery.set_count(static_cast<std::uint32_t>(written.size()));
    Addressees read;
    ASSERT_TRUE(read_runs(delivery, read)) << seed;
    EXPECT_EQ(read, written) << seed;

    const auto place = random.below(static_cast<std::uint64_t>(delivery.runs_size()));
    delivery.set_runs(static_cast<int>(place), random.below(8) - 2);
    read.clear();
    const bool accepted = read_runs(delivery, read);
    EXPECT_TRUE(accepted ? read.size() == written.size() : read.size() <= written.size()) << seed;
  }
}

}  // namespace
}  // namespace canopy::channel
