#include "overlay/interest/update_codec.hpp"

#include <gtest/gtest.h>

namespace canopy::interest {
namespace {

pb::Filter written_filter(FilterKind kind, FilterStage stage, bool literal = false) {
  pb::Filter entry;
  write_filter({.name = {"a.*", "ann"},
                .literal = literal,
                .kind = kind,
                .stage = stage,
                .log = kind == FilterKind::log_subject ? "log" : ""},
               entry);
  return entry;
}

TEST(UpdateCodec, KeepsEveryKindAndStage) {
  for (const FilterKind kind : {FilterKind::tree, FilterKind::route, FilterKind::route_only,
                                FilterKind::direct, FilterKind::log_subject}) {
    for (const FilterStage stage : {FilterStage::inactive, FilterStage::provisional,
                                    FilterStage::active, FilterStage::away}) {
      const Filter filter = read_filter(written_filter(kind, stage));
      EXPECT_EQ(filter.kind, kind);
      EXPECT_EQ(filter.stage, stage);
    }
  }
}

TEST(UpdateCodec, ReadsUnknownValuesAsAnInactivePattern) {
  pb::Filter entry;
  entry.set_kind(256);
  entry.set_stage(258);
  EXPECT_EQ(kind_of(entry), FilterKind::tree);
  EXPECT_EQ(stage_of(entry), FilterStage::inactive);
}

TEST(UpdateCodec, ReadsNoLiteralRouteWithoutATree) {
  EXPECT_EQ(kind_of(written_filter(FilterKind::route_only, FilterStage::active, true)),
            FilterKind::route);
}

}  // namespace
}  // namespace canopy::interest
