#include "overlay/scribe/flow/admission.hpp"

#include <gtest/gtest.h>

namespace canopy::scribe {
namespace {

wire::Publish held_publish(std::uint32_t publisher, std::uint64_t sequence, std::size_t bytes) {
  return {.id = {{}, 1, sequence},
          .origin = PeerRef(publisher),
          .body = Buffer::copy_of(std::string(bytes, 'x'))};
}

TEST(Admission, PublishersShareByBytesAndKeepTheirOrder) {
  const Config config;
  Admission admission(config);
  for (std::uint64_t i = 1; i <= 200; ++i) {
    admission.hold(held_publish(1, i, 60'000), {});
    admission.hold(held_publish(2, 201 - i, 6000), {});
    admission.hold(held_publish(2, 201 - i, 6000), {});
  }
  std::map<std::uint32_t, std::uint64_t> taken;
  for (int i = 0; i < 110; ++i) {
    const wire::Publish next = admission.take({}, {});
    ++taken[next.origin.index()];
    EXPECT_EQ(next.id.sequence, taken[next.origin.index()]);
  }
  EXPECT_EQ(taken[1], 10U);
}

TEST(Admission, ReleasesEverythingOfOnePublisherInOrder) {
  const Config config;
  Admission admission(config);
  for (const std::uint64_t sequence : {2U, 1U})
    for (const std::uint32_t publisher : {1U, 2U})
      admission.hold(held_publish(publisher, sequence, 10), {});
  for (const std::uint32_t publisher : {2U, 1U}) {
    const auto released = admission.take_all({}, PeerRef(publisher), {});
    ASSERT_EQ(released.size(), 2U);
    EXPECT_EQ(released[0].origin, PeerRef(publisher));
    EXPECT_LT(released[0].id.sequence, released[1].id.sequence);
  }
}

TEST(Admission, ReportsOverflow) {
  Config config;
  config.held_bytes_max = 15'000;
  Admission admission(config);
  EXPECT_TRUE(admission.hold(held_publish(1, 7, 10'000), {}));
  EXPECT_FALSE(admission.hold(held_publish(1, 8, 10'000), {}));
  const auto notices = admission.notices({});
  ASSERT_EQ(notices.size(), 1U);
  EXPECT_EQ(notices[0].message.first, 7U);
  EXPECT_TRUE(notices[0].message.overflow);
}

}  // namespace
}  // namespace canopy::scribe
