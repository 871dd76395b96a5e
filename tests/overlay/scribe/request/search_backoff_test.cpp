#include "overlay/scribe/request/search_backoff.hpp"

#include <gtest/gtest.h>

#include "overlay/scribe/cast.hpp"

namespace canopy::scribe {
namespace {

TEST(SearchBackoff, ThePauseDoublesUpToItsLimitUntilItIsReset) {
  constexpr Duration retry{512};
  SearchBackoff backoff(retry);
  for (const int expected : {1, 2, 4, 8, 16, 32, 64, 64}) {
    backoff.pause(start, retry);
    backoff.pause(start, retry);  // A second search that ends during the pause changes nothing.
    EXPECT_EQ(backoff.paused_until(), start + Duration(expected));
    backoff.resume();
  }
  backoff.reset(retry);
  backoff.pause(start, retry);
  EXPECT_EQ(backoff.paused_until(), start + Duration(1));
}

}  // namespace
}  // namespace canopy::scribe
