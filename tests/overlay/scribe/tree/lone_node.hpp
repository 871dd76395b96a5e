// An Environment and a group for testing one part of Tree alone. The Environment borrows the clock
// and the Pastry of one of two peers, but no Scribe node uses it.
#pragma once

#include <memory>

#include <gtest/gtest.h>

#include "overlay/scribe/common/group_name.hpp"
#include "overlay/scribe/mini_net.hpp"
#include "overlay/scribe/state/group_table.hpp"

namespace canopy::scribe::test {

class LoneNodeTest : public testing::Test {
 protected:
  MiniNet net{1};
  const Id id = group_id(prices, 160);
  Box& box = build_ring();  // It is not the closest to `id`.
  Config config;
  Environment core{config, box.peer->pastry(), box, box, [] {}};
  Group group{std::make_shared<const wire::GroupName>(prices)};

 private:
  Box& build_ring() {
    net.build(2);
    Box& first = *net.live().front();
    return first.ref == net.closest_live(id) ? *net.live().back() : first;
  }
};

}  // namespace canopy::scribe::test
